// A standalone server that is restored from a fuzzy snapshot, without the log that would complete it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { create, remove } from "@vivarium/test-support";
import { TestBed } from "./testing/test-bed.ts";

const DIRECTORY = "/data/version-2";

/** Returns a snapshot that contains transactions 1 to 6, and whose digest at zxid 6 is that of another tree. */
async function fuzzySnapshot(bed: TestBed): Promise<Uint8Array> {
  const client = await bed.client();
  for (const path of ["/a", "/b", "/c", "/d", "/e"]) await client.call(create(path));
  bed.server.tree.nodes.treeDigest.add(1);
  await bed.clock.runUntil(bed.running.status().takeSnapshot());
  bed.server.tree.nodes.treeDigest.subtract(1);
  return bed.disk.contents().get(`${DIRECTORY}/snapshot.6`) ?? assert.fail();
}

async function copyIntoEmptyDirectory(bed: TestBed, snapshot: Uint8Array): Promise<void> {
  await bed.stop();
  for (const path of [...bed.disk.contents().keys()]) bed.disk.setContent(path, null);
  bed.disk.setContent(`${DIRECTORY}/snapshot.2`, snapshot);
  await bed.start();
}

async function upload(bed: TestBed, snapshot: Uint8Array): Promise<void> {
  async function* chunks() {
    yield snapshot;
  }
  await bed.clock.runUntil(bed.running.restore?.(chunks()) ?? assert.fail());
}

for (const [how, restore] of [
  ["copied into an empty directory", copyIntoEmptyDirectory],
  ["uploaded", upload],
] as const) {
  test(`a fuzzy snapshot that is ${how} keeps its nodes and opens no alarm`, async () => {
    const bed = await TestBed.start();
    await restore(bed, await fuzzySnapshot(bed));
    assert.equal(bed.server.tree.digests.isFuzzy, false);
    // The next snapshot must keep the nodes that are newer than the server's zxid.
    await bed.restart();
    await bed.clock.runUntil(bed.running.status().takeSnapshot());
    await bed.restart();
    const client = await bed.client();
    for (const path of ["/a", "/b", "/c"]) assert.equal(await client.outcome(remove(path)), "OK");
    assert.equal(bed.running.status().digestAlarm, "closed");
    await bed.restart();
    assert.equal(bed.running.status().digestAlarm, "closed");
    await bed.stop();
  });
}
