import assert from "node:assert/strict";
import { test } from "node:test";
import { BATCH_BYTES, type Batch, BatchChannel } from "./batch-channel.ts";

/** One end of a channel. Its batches are collected in `posted`, and the records that it receives in `records`. */
function channelEnd(maxRecords = 1000) {
  const posted: Batch<string>[] = [];
  const records: unknown[] = [];
  const deferred: (() => void)[] = [];
  const channel = new BatchChannel<string, string>({
    maxRecords,
    post: (batch) => posted.push(structuredClone(batch, { transfer: [batch.buffer] })),
    defer: (flush) => deferred.push(flush),
    onData: (id, bytes) => records.push([id, bytes.slice()]),
    onConfirmation: (id, sizeBytes) => records.push([id, sizeBytes]),
    onMessage: (message) => records.push(message),
  });
  const endTurn = (): void => {
    for (const flush of deferred.splice(0)) flush();
  };
  return { channel, posted, records, endTurn };
}

for (const [maxRecords, batches] of [
  [4, 1],
  [3, 2],
  [1, 4],
] as const) {
  test(`four records arrive in order in ${batches} batches of at most ${maxRecords}`, () => {
    const [sender, receiver] = [channelEnd(maxRecords), channelEnd()];
    sender.channel.sendMessage("first");
    sender.channel.sendData(7, Uint8Array.of(1, 2));
    sender.channel.sendConfirmation(8, 1_000_000);
    sender.channel.sendMessage("last");
    sender.endTurn();
    assert.equal(sender.posted.length, batches);
    for (const batch of sender.posted) receiver.channel.receive(batch);
    assert.deepEqual(receiver.records, ["first", [7, Uint8Array.of(1, 2)], [8, 1_000_000], "last"]);
  });
}

test("the batches that wait for a stalled receiver take at most twice the size of their records", () => {
  const { channel, posted, endTurn } = channelEnd();
  for (const sizeBytes of [1, 100, BATCH_BYTES / 4, BATCH_BYTES / 2, BATCH_BYTES, 3 * BATCH_BYTES, 1]) {
    channel.sendData(1, new Uint8Array(sizeBytes));
    endTurn();
  }
  assert.deepEqual(
    posted.filter(({ buffer, length }) => buffer.byteLength > 2 * length),
    [],
  );
});
