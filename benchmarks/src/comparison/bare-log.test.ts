import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk, MemoryNetwork, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { FileLog, FollowerLog, LeaderLog } from "./bare-log.ts";

const SLOW_MS = 1000;

for (const through of ["leader", "follower"] as const) {
  for (const { syncMs, waits } of [
    { syncMs: [0, 0, SLOW_MS], waits: false },
    { syncMs: [SLOW_MS, 0, 0], waits: false },
    { syncMs: [0, SLOW_MS, SLOW_MS], waits: true },
    { syncMs: [SLOW_MS, 0, SLOW_MS], waits: true },
  ] as const) {
    test(`a write through the ${through} waits for the second of the syncs of ${syncMs.join(", ")} ms`, async () => {
      const clock = new VirtualClock();
      const random = new SeededRandom(1);
      const network = new MemoryNetwork({ clock }).host("127.0.0.1");
      const openLog = async (syncDelayMs: number): Promise<FileLog> => {
        const disk = new MemoryDisk({ clock, random });
        disk.syncDelayMs = syncDelayMs;
        return new FileLog(await clock.runUntil(disk.open("/log", "create")));
      };
      const address = { host: "127.0.0.1", port: 2888 };
      const leader = new LeaderLog(await openLog(syncMs[0]));
      await clock.runUntil(network.listen(address, (connection) => leader.addFollower(connection)));
      const follower = new FollowerLog(await openLog(syncMs[1]), network.connect(address));
      new FollowerLog(await openLog(syncMs[2]), network.connect(address));
      await clock.run(10);
      await clock.runUntil({ leader, follower }[through].append(Uint8Array.of(1)));
      assert.equal(clock.monotonicMs() >= SLOW_MS, waits);
    });
  }
}
