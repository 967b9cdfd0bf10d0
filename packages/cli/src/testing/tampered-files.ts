/** Changes to data files that keep their checksums valid, so that only a digest can reveal them. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { adler32 } from "@vivarium/server/internal/storage";

const LOG_HEADER_BYTES = 16;
/** A checksum of 8 bytes and a length of 4 precede each log entry, and one byte follows it. */
const RECORD_HEAD_BYTES = 12;
/** The offsets of a snapshot's three checksums from its end. Each covers all bytes before it. */
const CHECKSUM_OFFSETS_FROM_END = [67, 34, 13];

/** Changes the digest of the first or the last transaction in a log. */
export async function tamperWithLogDigest(path: string, which: "first" | "last"): Promise<void> {
  const bytes = await readFile(path);
  const lengthAt = (record: number) =>
    record + RECORD_HEAD_BYTES > bytes.length ? 0 : bytes.readInt32BE(record + RECORD_HEAD_BYTES - 4);
  const after = (record: number) => record + RECORD_HEAD_BYTES + lengthAt(record) + 1;
  let record = LOG_HEADER_BYTES;
  while (which === "last" && lengthAt(after(record)) > 0) record = after(record);
  const start = record + RECORD_HEAD_BYTES;
  const end = start + lengthAt(record);
  bytes.writeUInt8(bytes.readUInt8(end - 1) ^ 1, end - 1);
  bytes.writeBigUInt64BE(BigInt(adler32(bytes.subarray(start, end))), record);
  await writeFile(path, bytes);
}

/** Changes the first byte of `data`, which is a node's data in an uncompressed snapshot. */
export async function tamperWithSnapshotData(path: string, data: string): Promise<void> {
  const bytes = await readFile(path);
  const at = bytes.indexOf(data);
  assert.notEqual(at, -1, `${path} does not contain ${data}`);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  for (const fromEnd of CHECKSUM_OFFSETS_FROM_END) {
    const checksumOffset = bytes.length - fromEnd;
    bytes.writeBigUInt64BE(BigInt(adler32(bytes.subarray(0, checksumOffset))), checksumOffset);
  }
  await writeFile(path, bytes);
}
