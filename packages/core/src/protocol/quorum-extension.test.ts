import assert from "node:assert/strict";
import { test } from "node:test";
import { encode, ProtocolError } from "../jute/index.ts";
import { type QuorumExtension, readExtension, readLearnerExtension, withExtension } from "./quorum-extension.ts";
import { LearnerInfo, readLearnerInfo } from "./quorum-packet.ts";

const clusterId = {
  id: "0123456789abcdef".repeat(2),
  isConfirmed: true,
  origin: { baseZxid: 2 ** 32 + 7, epoch: 1001 },
};
const extension: QuorumExtension = { capabilities: 5, clusterId };
const NO_DATA = new Uint8Array(0);

test("the extension follows the standard data and does not affect how that data is decoded", () => {
  const info = { serverid: 3, protocolVersion: 0x10000, configVersion: 9 };
  const data = withExtension(encode(LearnerInfo, info), extension);
  assert.deepEqual(readLearnerInfo(data), info);
  assert.deepEqual(readLearnerExtension(data), extension);
});

test("missing data and another implementation's extra bytes are not read as an extension", () => {
  for (const data of [null, NO_DATA, new Uint8Array(20), new Uint8Array(40)]) {
    assert.equal(readLearnerExtension(data), null);
  }
});

test("an unknown field is skipped, and a truncated one is a protocol error", () => {
  const data = withExtension(NO_DATA, extension);
  assert.deepEqual(readExtension(Uint8Array.of(...data, 0, 0, 9, 9, 0, 0, 0, 1, 42), 0), extension);
  assert.throws(() => readExtension(data.subarray(0, -1), 0), ProtocolError);
});
