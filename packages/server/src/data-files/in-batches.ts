/**
 * Backpressure between a push-based file reader and a consumer that may be slow or stop early, as `| head` does.
 * Reading pauses until the consumer has taken the current batch, so a file of any size needs only a few chunks of
 * memory.
 */
import type { ReadableFile } from "../storage/index.ts";

export interface Source<T> {
  /** Adds an item to the next batch. */
  push(item: T): void;
  /** Wraps a file so that each read waits until the current batch has been consumed. */
  withBackpressure(file: ReadableFile): ReadableFile;
}

class ConsumerClosedError extends Error {
  override readonly name = "ConsumerClosedError";
}

/**
 * Yields the items that `read` pushes, in order, and returns its result. If the consumer stops early, reading is
 * aborted.
 */
export async function* inBatches<T, R>(read: (source: Source<T>) => Promise<R>): AsyncGenerator<T[], R, undefined> {
  let batch: T[] = [];
  let isClosed = false;
  let wakeConsumer = (): void => {};
  /** Several reads can wait at once, because a reader may read ahead. */
  const waitingReads: (() => void)[] = [];
  const wakeReads = (): void => {
    for (const wake of waitingReads.splice(0)) wake();
  };
  const waitForConsumer = async (): Promise<void> => {
    while (batch.length > 0 && !isClosed) {
      wakeConsumer();
      await new Promise<void>((resolve) => waitingReads.push(resolve));
    }
    if (isClosed) throw new ConsumerClosedError();
  };
  const source: Source<T> = {
    push: (item) => void batch.push(item),
    withBackpressure: (file) => ({
      size: () => file.size(),
      read: async (target, position) => {
        await waitForConsumer();
        return file.read(target, position);
      },
    }),
  };
  let outcome: { readonly value: R } | { readonly error: unknown } | undefined;
  const reading = read(source)
    .then(
      (value) => {
        outcome = { value };
      },
      (error: unknown) => {
        outcome = { error };
      },
    )
    .then(() => wakeConsumer());
  try {
    for (;;) {
      if (waitingReads.length === 0 && outcome === undefined) {
        await new Promise<void>((resolve) => {
          wakeConsumer = resolve;
        });
      }
      const readyBatch = batch;
      batch = [];
      if (readyBatch.length > 0) yield readyBatch;
      // The reader may have pushed its last items while the consumer was busy.
      if (outcome !== undefined && batch.length === 0) {
        if ("error" in outcome) throw outcome.error;
        return outcome.value;
      }
      wakeReads();
    }
  } finally {
    isClosed = true;
    wakeReads();
    await reading;
  }
}
