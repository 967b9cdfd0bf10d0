import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { readSmallFile, writeFileAtomically } from "./atomic-file.ts";
import { readClusterId, writeClusterId } from "./identity-files.ts";

test("a cluster ID is read back, and is unknown when its file is missing or any byte is damaged", async () => {
  const clock = new VirtualClock();
  const disk = new MemoryDisk({ clock, random: new SeededRandom(1) });
  const stored = { id: "ab".repeat(16), isConfirmed: true, origin: { baseZxid: 7, epoch: 1000 }, epoch: 1002 };
  const check = async (): Promise<void> => {
    await disk.makeDirectory("/d");
    assert.equal(await readClusterId(disk, "/d"), null);
    await writeClusterId(disk, "/d", stored);
    assert.deepEqual(await readClusterId(disk, "/d"), stored);
    const text = (await readSmallFile(disk, "/d/clusterId")) ?? "";
    for (let at = 0; at < text.length; at++) {
      const flipped = String.fromCharCode(text.charCodeAt(at) ^ 1);
      await writeFileAtomically(disk, "/d/clusterId", text.slice(0, at) + flipped + text.slice(at + 1));
      assert.equal(await readClusterId(disk, "/d"), null, `byte ${at}`);
    }
  };
  await clock.runUntil(check());
});
