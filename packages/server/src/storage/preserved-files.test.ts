import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { DataDirectories } from "./data-directories.ts";
import { purgeFiles } from "./purge.ts";

const LOG = "/data/version-2/log.1";
const COPY = "/data/preserved/version-2/log.1";
const LOG_BYTES = 100_000;

test("without hard links, a purge neither copies nor deletes a file whose copy would nearly fill the disk", async () => {
  const clock = new VirtualClock();
  const disk = new MemoryDisk({ clock, random: new SeededRandom(1) });
  disk.setContent(LOG, Buffer.alloc(LOG_BYTES));
  disk.setContent("/data/version-2/digestAlarm", Buffer.from("state=mismatch\nzxid=0x1\n"));
  disk.fault = (operation) => (operation === "link" ? "EPERM" : null);
  const directories = new DataDirectories({ dataDir: "/data", dataLogDir: "/data" });
  const purge = () => clock.runUntil(purgeFiles(disk, directories, [LOG]));
  const logs = () => [LOG, COPY].filter((path) => disk.contents().has(path));

  const { usedBytes } = disk;
  disk.capacityBytes = usedBytes + 1.5 * LOG_BYTES;
  await assert.rejects(purge(), /too little space to preserve this file/);
  assert.deepEqual([logs(), disk.usedBytes], [[LOG], usedBytes]);

  disk.capacityBytes = usedBytes + 2 * LOG_BYTES;
  await purge();
  assert.deepEqual(logs(), [COPY]);
});
