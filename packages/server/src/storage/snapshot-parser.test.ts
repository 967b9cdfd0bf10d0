import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { readTxn } from "@vivarium/core/protocol";
import { SnapshotParser } from "./snapshot-parser.ts";
import { snapshotSlices } from "./snapshot-writer.ts";
import { createEntry, TestState, testStateBuilder } from "./testing/test-state.ts";

const original = new TestState();
for (const [index, dataBytes] of [0, 70_000, 20, 20, 17_000, 150_000, 1].entries()) {
  original.apply(readTxn(new Reader(createEntry(index + 1, dataBytes))));
}
const file = Buffer.concat(
  Array.from(snapshotSlices(original.source(), { lastProcessedZxid: true }), (slice) => slice.slice()),
);

for (const chunkBytes of [1, 7, 1024, 16_385, 65_536, file.length]) {
  test(`a snapshot with large nodes is parsed from chunks of ${chunkBytes} bytes that share one buffer`, () => {
    const sink = testStateBuilder.createSink(0);
    const parser = new SnapshotParser(sink);
    const chunk = new Uint8Array(chunkBytes);
    for (let at = 0; at < file.length; at += chunkBytes) parser.push(chunk.subarray(0, file.copy(chunk, 0, at)));
    parser.finish();
    assert.deepEqual([parser.lastProcessedZxid, sink.finish().nodes], [7, original.nodes]);
  });
}
