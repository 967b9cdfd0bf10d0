// The digest alarm of a standalone server, which has no peers to compare with.

import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@vivarium/test-support";
import { writeDigestAlarm } from "../storage/index.ts";
import { TestBed } from "./testing/test-bed.ts";

const DIRECTORY = "/data/version-2";

test("a mismatch found at startup opens an alarm that outlasts a snapshot, and the server keeps serving", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  bed.server.tree.nodes.treeDigest.add(1);
  await client.call(create("/logged-with-a-wrong-digest"));
  assert.equal(bed.running.status().digestAlarm, "closed");
  await bed.restart();
  assert.equal(bed.running.status().digestAlarm, "mismatch");

  assert.equal(await (await bed.client()).outcome(create("/still-served")), "OK");
  await bed.clock.runUntil(bed.running.status().takeSnapshot());
  await bed.restart();
  const { digestAlarm, stats } = bed.running.status();
  assert.deepEqual([digestAlarm, stats.digestMismatches], ["mismatch", 0]);

  bed.settings = { "digest.onMismatch": "log" };
  await bed.restart();
  assert.equal(bed.disk.contents().has(`${DIRECTORY}/digestAlarm`), false);
  await bed.stop();
});

const quarantines: readonly [about: string, plant: (bed: TestBed) => Promise<void>, reason: RegExp][] = [
  [
    "a quarantine",
    ({ disk }) => writeDigestAlarm(disk, DIRECTORY, { state: "quarantined", cause: "quorum", zxid: 7 }),
    /a quorum agreed on a different digest at zxid 0x7/,
  ],
  [
    "an unreadable alarm file",
    async ({ disk }) => {
      await writeDigestAlarm(disk, DIRECTORY, { state: "quarantined", cause: "gap", zxid: 7 });
      disk.setContent(`${DIRECTORY}/digestAlarm`, new Uint8Array(20));
    },
    /digestAlarm file is invalid/,
  ],
];

for (const [description, writeAlarmFile, reason] of quarantines) {
  test(`a standalone server refuses data with ${description}`, async () => {
    const bed = await TestBed.start();
    await bed.stop();
    await bed.clock.runUntil(writeAlarmFile(bed));
    await assert.rejects(bed.start(), reason);
  });
}
