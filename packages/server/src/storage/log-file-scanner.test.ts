/** Tests scans of a log that a server changes meanwhile, as during a backup or `vivarium log dump`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { ReadableFile } from "./file-chunks.ts";
import { scanLogFile } from "./log-file-scanner.ts";
import { createEntry } from "./testing/test-state.ts";
import { LOG_HEADER_BYTES, writeLogHeader, writeRecord } from "./txn-log-format.ts";

const writer = new Writer();
writeLogHeader(writer);
for (let zxid = 1; zxid <= 4; zxid++) writeRecord(writer, createEntry(zxid, 10));
const log = writer.written();

/** A file whose content changes right after its size is first read. */
function changingFile(before: Uint8Array, after: Uint8Array): ReadableFile {
  let content = before;
  return {
    async size() {
      const { length } = content;
      content = after;
      return length;
    },
    async read(target, position) {
      const bytes = content.subarray(position, position + target.length);
      target.set(bytes);
      return bytes.length;
    },
  };
}

async function scan(file: ReadableFile, from: number) {
  const zxids: Zxid[] = [];
  const end = await scanLogFile(file, (_, zxid) => zxids.push(zxid) > 0, from);
  return { zxids, end };
}

const changes: Record<string, (prefix: Uint8Array) => ReadableFile> = {
  "grows by whole records": (prefix) => changingFile(prefix, log),
  "grows by part of a record": (prefix) => changingFile(prefix, log.subarray(0, -1)),
  "grows by records and padding": (prefix) => changingFile(prefix, Buffer.concat([log, new Uint8Array(100)])),
  "is truncated": (prefix) => changingFile(log, prefix),
};

for (const [change, fileOf] of Object.entries(changes)) {
  test(`a log that ${change} during a scan is read at its shorter length`, async () => {
    for (const from of [0, LOG_HEADER_BYTES]) {
      for (let length = 0; length < log.length; length++) {
        const prefix = log.subarray(0, length);
        const expected = await scan(changingFile(prefix, prefix), from);
        assert.deepEqual(await scan(fileOf(prefix), from), expected, `${length} bytes, from ${from}`);
      }
    }
  });
}
