// A killed server can leave files of any length, so the readers must tolerate truncation.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { filesOf, readLog, snapshotDigest } from "./data-dir.ts";

const recorded = new URL("../../../../packages/server/src/storage/testdata/apache-3.9.5/rolled/", import.meta.url)
  .pathname;

/** Writes the bytes to a temporary file and returns its path. */
function withFile(t: TestContext, bytes: Buffer, name: string): string {
  const dir = mkdtempSync(join(tmpdir(), "data-dir-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = join(dir, name);
  writeFileSync(file, bytes);
  return file;
}

test("a log truncated at any length yields its complete records", (t) => {
  const logFile = filesOf(recorded, "log")[0] ?? assert.fail("no log");
  const bytes = readFileSync(logFile);
  const ends = readLog(logFile).map(({ end }) => end);
  assert.ok(ends.length > 3);
  for (const length of [0, 1, 3, 4, 15, 16, 20, ...ends.slice(0, 3).flatMap((end) => [end - 1, end, end + 1])]) {
    const file = withFile(t, bytes.subarray(0, length), "log.1");
    assert.equal(readLog(file).length, ends.filter((end) => end <= length).length, `cut at ${length}`);
  }
});

test("only a complete snapshot has a digest", (t) => {
  const bytes = readFileSync(filesOf(recorded, "snapshot").at(-1) ?? assert.fail("no snapshot"));
  const zipped = gzipSync(bytes);
  assert.notEqual(snapshotDigest(withFile(t, bytes, "snapshot.1")), undefined);
  assert.notEqual(snapshotDigest(withFile(t, zipped, "snapshot.1.gz")), undefined);
  for (const length of [0, 3, 16, 40, bytes.length >> 1]) {
    assert.equal(snapshotDigest(withFile(t, bytes.subarray(0, length), "snapshot.1")), undefined, `plain, ${length}`);
  }
  for (const length of [0, 3, zipped.length >> 1, zipped.length - 1]) {
    assert.equal(snapshotDigest(withFile(t, zipped.subarray(0, length), "snapshot.1.gz")), undefined, `gz, ${length}`);
  }
});
