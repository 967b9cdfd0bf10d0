/** What the starts of a standalone server do to its snapshots and logs. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { create, exists } from "@vivarium/test-support";
import { listLogs, listSnapshots } from "../storage/index.ts";
import { TestBed } from "./testing/test-bed.ts";

const VERSION_2 = "/data/version-2";
const PATHS = ["/a", "/b", "/c", "/d", "/e", "/f"];

/** A stopped server that has created each of {@link PATHS} in a run of its own. */
async function afterRestarts(settings: TestBed["settings"] = {}): Promise<TestBed> {
  const bed = new TestBed();
  bed.settings = settings;
  for (const path of PATHS) {
    await bed.start();
    assert.equal(await (await bed.client()).outcome(create(path)), "OK");
    await bed.stop();
  }
  return bed;
}

async function assertServesAll(bed: TestBed): Promise<void> {
  const client = await bed.client();
  for (const path of PATHS) assert.equal(await client.outcome(exists(path)), "OK", path);
  await bed.stop();
}

test("after many restarts, the newest three logs reach back to the newest snapshot", async () => {
  const bed = await afterRestarts();
  const logs = await bed.clock.runUntil(listLogs(bed.disk, VERSION_2));
  for (const { path } of logs.slice(0, -3)) bed.disk.setContent(path, null);
  await bed.start();
  await assertServesAll(bed);
});

test("a server purges before its first write, so it starts on a full disk", async () => {
  const bed = await afterRestarts();
  const snapshots = await bed.clock.runUntil(listSnapshots(bed.disk, VERSION_2));
  const isFull = () => bed.disk.contents().has(`${VERSION_2}/${basename(snapshots.at(-1)?.path ?? "")}`);
  bed.disk.fault = (operation) => (operation === "write" && isFull() ? "ENOSPC" : null);
  bed.settings = { "autopurge.purgeInterval": 1 };
  await bed.start();
  await assertServesAll(bed);
});

for (const autocreate of [true, false]) {
  test(`a server that began with an empty directory and db.autocreate=${autocreate} restarts with its data`, async () => {
    const bed = await afterRestarts({ "db.autocreate": autocreate });
    await bed.start();
    await assertServesAll(bed);
  });
}
