import assert from "node:assert/strict";
import { test } from "node:test";
import { yieldToEventLoop } from "@vivarium/core/runtime";
import type { ReadableFile } from "../storage/index.ts";
import { inBatches, type Source } from "./in-batches.ts";

const emptyFile: ReadableFile = { size: async () => 0, read: async () => 0 };
const readFrom = (source: Source<number>) => source.withBackpressure(emptyFile).read(new Uint8Array(1), 0);

async function readTwiceAtOnce(source: Source<number>): Promise<void> {
  source.push(1);
  await Promise.allSettled([readFrom(source), readFrom(source)]);
  source.push(2);
}

async function finishDuringReadAhead(source: Source<number>): Promise<void> {
  source.push(1);
  readFrom(source).catch(() => undefined);
  await yieldToEventLoop();
  source.push(2);
}

for (const [title, read] of [
  ["two reads wait at once", readTwiceAtOnce],
  ["the reader finishes while the consumer is busy", finishDuringReadAhead],
] as const) {
  test(`every item is yielded if ${title}`, async () => {
    const items: number[] = [];
    for await (const batch of inBatches(read)) {
      items.push(...batch);
      for (let turn = 0; turn < 3; turn++) await yieldToEventLoop();
    }
    assert.deepEqual(items, [1, 2]);
  });
}

test("a consumer that stops early ends every waiting read", async () => {
  const reading = inBatches(readTwiceAtOnce);
  await reading.next();
  assert.equal((await reading.return()).done, true);
});
