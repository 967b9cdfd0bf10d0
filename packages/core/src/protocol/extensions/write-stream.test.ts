import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "../../jute/index.ts";
import { STREAM_WRITE_HEADER_BYTES, StreamWriteHeader } from "./write-stream.ts";

test("the hand-written codec of StreamWriteHeader matches its schema", () => {
  const header = { streamId: 2 ** 40 + 1, sequence: 2 ** 33 + 2, clientXid: 3, type: 4 };
  const bytes = encode(StreamWriteHeader.bySchema, header);
  assert.deepEqual([encode(StreamWriteHeader, header), decode(StreamWriteHeader, bytes)], [bytes, header]);
  assert.equal(bytes.length, STREAM_WRITE_HEADER_BYTES);
});
