// The digest alarm of a standalone server, which has no peers to compare with.

import assert from "node:assert/strict";
import { basename, dirname } from "node:path";
import { test } from "node:test";
import { create, type RawClient } from "@vivarium/test-support";
import { writeDigestAlarm, writeFileAtomically } from "../storage/index.ts";
import { TestBed } from "./testing/test-bed.ts";

const DIRECTORY = "/data/version-2";
const PRESERVED = "/data/preserved/version-2";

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

/** Logs a correct transaction with a wrong digest, as Apache sometimes does. */
async function logWrongDigest(bed: TestBed, client: RawClient, path = "/wrong-digest"): Promise<void> {
  bed.server.tree.nodes.treeDigest.add(1);
  await client.call(create(path));
  bed.server.tree.nodes.treeDigest.subtract(1);
}

test("a wrong digest that a match follows in the same log file opens no alarm", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  await logWrongDigest(bed, client);
  await client.call(create("/matches"));
  await bed.restart();
  assert.deepEqual([bed.running.status().digestAlarm, bed.logged("error")], ["closed", []]);
  await bed.stop();
});

test("the server's own digests do not close an alarm, but the operator can", async () => {
  const bed = await TestBed.start();
  await logWrongDigest(bed, await bed.client());
  for (const path of ["/own-digest", "/another"]) {
    await bed.restart();
    assert.equal(bed.running.status().digestAlarm, "mismatch");
    await (await bed.client()).call(create(path));
  }
  assert.match(bed.logged("error").join(), /digest\.onMismatch=log/);
  for (const onMismatch of ["log", "alarm"]) {
    bed.settings = { "digest.onMismatch": onMismatch };
    await bed.restart();
    assert.equal(bed.running.status().digestAlarm, "closed");
  }
  await bed.stop();
});

test("digests that the server logged after a live mismatch prove nothing, even if the alarm never reached the disk", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  const { treeDigest } = bed.server.tree.nodes;
  // The transaction is prepared with a wrong digest, and the tree has the right one when it is applied.
  treeDigest.add(1);
  bed.disk.fault = () => {
    bed.disk.fault = () => null;
    treeDigest.subtract(1);
    return null;
  };
  await client.call(create("/mismatches"));
  await client.call(create("/own-digest"));
  assert.equal(bed.running.status().digestAlarm, "mismatch");
  await bed.stop();
  bed.disk.setContent(`${DIRECTORY}/digestAlarm`, null);
  await bed.start();
  assert.equal(bed.running.status().digestAlarm, "mismatch");
  await bed.stop();
});

const refusals: readonly [about: string, plant: (bed: TestBed) => Promise<void>, reason: RegExp][] = [
  [
    "a possible gap in the log",
    ({ disk }) => writeFileAtomically(disk, `${DIRECTORY}/digestAlarm`, "state=mismatch\nzxid=0x7\ncause=gap\n"),
    /may have crossed a gap in the log.*digest\.onMismatch=log/,
  ],
  [
    "an unreadable alarm file",
    async ({ disk }) => {
      await writeDigestAlarm(disk, DIRECTORY, { state: "mismatch", zxid: 7 });
      disk.setContent(`${DIRECTORY}/digestAlarm`, new Uint8Array(20));
    },
    /digestAlarm file is invalid/,
  ],
];

for (const [description, writeAlarmFile, reason] of refusals) {
  test(`a standalone server refuses data with ${description} until it is accepted`, async () => {
    const bed = await TestBed.start();
    await bed.stop();
    await bed.clock.runUntil(writeAlarmFile(bed));
    await assert.rejects(bed.start(), reason);
    bed.kill();
    bed.settings = { "digest.onMismatch": "log" };
    await bed.start();
    assert.equal(bed.running.status().digestAlarm, "closed");
    await bed.stop();
  });
}

test("a start that has no space for the alarm says how to accept the data, which lets it purge", async () => {
  const bed = await TestBed.start({ "autopurge.purgeInterval": 1, preAllocSize: 1 });
  const client = await bed.client();
  for (let count = 0; count < 12; count++) {
    await client.call(create(`/n${count}`, { data: "x".repeat(1000) }));
    await bed.clock.runUntil(bed.running.status().takeSnapshot());
  }
  await logWrongDigest(bed, client);
  await bed.stop();
  bed.disk.capacityBytes = bed.disk.usedBytes;
  await bed.start().catch(() => {});
  const errors = bed.logs.records.map(({ fields }) => String(fields["error"]));
  assert.match(errors.join(), /digestAlarm.*Free some space.*digest\.onMismatch=log for one start/);
  bed.kill();
  bed.settings = { ...bed.settings, "digest.onMismatch": "log" };
  await bed.start();
  assert.equal(await (await bed.client()).outcome(create("/served")), "OK");
  await bed.stop();
});

const dataFilesIn = ({ disk }: TestBed, directory: string): string[] =>
  [...disk.contents().keys()]
    .filter((path) => dirname(path) === directory && /^(log|snapshot)\./.test(basename(path)))
    .map((path) => basename(path))
    .sort();

async function takeSnapshots(bed: TestBed): Promise<void> {
  for (let count = 0; count < 5; count++) {
    // A new session is a transaction.
    await bed.client();
    await bed.clock.runUntil(bed.running.status().takeSnapshot());
  }
}

const openings: readonly [about: string, open: (bed: TestBed) => Promise<void>][] = [
  ["a mismatch", async (bed) => logWrongDigest(bed, await bed.client())],
  [
    "a mismatch on a file system without hard links",
    async (bed) => {
      bed.disk.fault = (operation) => (operation === "link" ? "EPERM" : null);
      await logWrongDigest(bed, await bed.client());
    },
  ],
  [
    "an alarm whose files were not preserved",
    async ({ disk }) => disk.setContent(`${DIRECTORY}/digestAlarm`, Buffer.from("state=mismatch\nzxid=0x1\n")),
  ],
];

for (const [description, open] of openings) {
  test(`after ${description}, the files are preserved once and purging continues`, async () => {
    const bed = await TestBed.start({ "autopurge.purgeInterval": 1, preAllocSize: 1 });
    await takeSnapshots(bed);
    await open(bed);
    await bed.stop();
    const before = dataFilesIn(bed, DIRECTORY);
    await bed.start();
    await takeSnapshots(bed);
    await bed.restart();
    assert.equal(bed.running.status().digestAlarm, "mismatch");
    assert.deepEqual(dataFilesIn(bed, PRESERVED), before);
    assert.ok(!dataFilesIn(bed, DIRECTORY).some((name) => before.includes(name)));
    await bed.stop();
  });
}

test("accepted data keeps its preserved files until the next alarm replaces them", async () => {
  const bed = await TestBed.start({ "autopurge.purgeInterval": 1, preAllocSize: 1 });
  await logWrongDigest(bed, await bed.client());
  await bed.restart();
  await takeSnapshots(bed);
  const { settings } = bed;
  bed.settings = { ...settings, "digest.onMismatch": "log" };
  await bed.restart();
  assert.deepEqual(dataFilesIn(bed, PRESERVED), ["log.1", "snapshot.0"]);
  await takeSnapshots(bed);
  await logWrongDigest(bed, await bed.client(), "/again");
  await bed.stop();
  const before = dataFilesIn(bed, DIRECTORY);
  bed.settings = settings;
  await bed.start();
  assert.deepEqual(dataFilesIn(bed, PRESERVED), before);
  await bed.stop();
});

test("a server that cannot preserve its files serves, and deletes none until it can", async () => {
  const bed = await TestBed.start({ "autopurge.purgeInterval": 1, preAllocSize: 1 });
  await takeSnapshots(bed);
  await logWrongDigest(bed, await bed.client());
  bed.disk.fault = (operation, path) => (operation === "link" && path.endsWith("/log.1") ? "EIO" : null);
  await bed.restart();
  assert.equal(await (await bed.client()).outcome(create("/served")), "OK");
  const hasFirstLog = () => [DIRECTORY, PRESERVED].map((directory) => dataFilesIn(bed, directory).includes("log.1"));
  assert.deepEqual(hasFirstLog(), [true, false]);
  bed.disk.fault = () => null;
  await bed.restart();
  assert.deepEqual(hasFirstLog(), [false, true]);
  await bed.stop();
});
