/** Tests that captured Apache snapshot streams round-trip byte for byte, and that malformed ones are rejected. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Writer } from "@vivarium/core/jute";
import { ByteQueue } from "./byte-queue.ts";
import { SnapshotStreamParser, snapshotStream } from "./snapshot-stream.ts";
import { capturedQuorums, concatBytes, sentBy, splitIntoChunks } from "./testing/capture.ts";
import { InMemorySnapshot } from "./testing/in-memory-snapshot.ts";

const snapshots = capturedQuorums.flatMap((connection) =>
  sentBy(connection, connection.acceptor).filter(({ kind }) => kind === "snapshot"),
);

/** Parses chunks until the snapshot ends, and returns the unread rest of the last chunk. */
function read(state: InMemorySnapshot, parts: Uint8Array[]): Uint8Array | undefined {
  const queue = new ByteQueue();
  const parser = new SnapshotStreamParser(state);
  for (const part of parts) {
    queue.append(part);
    const { reader } = queue;
    if (parser.read(reader)) return reader.bytes.slice(reader.offset, reader.end);
  }
  return undefined;
}

for (const size of [1, 5, 64, 1_000_000]) {
  test(`Apache's snapshots round-trip in chunks of ${size} bytes`, () => {
    assert.ok(snapshots.length >= 2);
    for (const { bytes, value } of snapshots) {
      const state = new InMemorySnapshot();
      assert.deepEqual(read(state, splitIntoChunks(bytes, size)), new Uint8Array(0));
      assert.deepEqual(
        state.nodes.map(({ path }) => path),
        value?.["paths"],
      );
      assert.equal(state.acls.length, value?.["acls"]);
      assert.deepEqual(concatBytes(Array.from(snapshotStream(state.source()), (slice) => slice.slice())), bytes);
    }
  });
}

test("bytes after the snapshot in the same chunk are left unread", () => {
  const [{ bytes } = { bytes: new Uint8Array(0) }] = snapshots;
  assert.deepEqual(
    read(new InMemorySnapshot(), [concatBytes([bytes, Uint8Array.of(1, 2, 3)])]),
    Uint8Array.of(1, 2, 3),
  );
});

/** Builds an empty snapshot with a custom ending. */
function snapshotEndingWith(write: (writer: Writer) => void): Uint8Array {
  const writer = new Writer();
  writer.int(0);
  writer.int(0);
  writer.ustring("/");
  write(writer);
  return writer.copy();
}

const malformedCases: [what: string, bytes: Uint8Array, problem: RegExp][] = [
  ["a wrong signature", snapshotEndingWith((w) => w.ustring("BenWasHerf")), /ends with "BenWasHerf"/],
  ["a signature of the wrong length", snapshotEndingWith((w) => w.ustring("Ben")), /does not end with BenWasHere/],
  ["a truncated signature", snapshotEndingWith((w) => w.int(10)), /the rest was cut off/],
  ["a negative count of sessions", Uint8Array.of(255, 255, 255, 255), /invalid count of sessions: -1/],
  ["a negative count of ACLs", Uint8Array.of(0, 0, 0, 0, 255, 255, 255, 254), /invalid count of acls: -2/],
];
for (const [description, bytes, problem] of malformedCases) {
  test(`${description} is refused`, () => {
    assert.throws(
      () => {
        assert.equal(read(new InMemorySnapshot(), [bytes]), undefined, "the parser needs more bytes");
        throw new Error("the rest was cut off");
      },
      { message: problem },
    );
  });
}

test("a large snapshot is streamed in slices of about 64 KiB", () => {
  const sizes = [...snapshotStream(InMemorySnapshot.filled(100, 10_000).source())].map(({ length }) => length);
  assert.ok(sizes.length > 10);
  assert.ok(Math.max(...sizes) < 80_000);
});
