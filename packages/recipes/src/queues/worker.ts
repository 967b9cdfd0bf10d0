import { AbortError, CodecError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { isSessionReplaced } from "@vivarium/client/internal";
import { linkedAbortController, pause } from "../core/abort.ts";
import { NotHeldError } from "../core/errors.ts";
import type { QueueItem } from "./queue-item.ts";

/** Options for the `run` method of a queue. */
export interface QueueRunOptions<T> {
  /** Stops processing. Items in progress finish first. */
  signal?: AbortSignal | undefined;
  /** The number of items to process concurrently. Default 1. */
  concurrency?: number | undefined;
  /**
   * Receives each error, after which processing continues. `item` is null if it could not be decoded. By default,
   * `run` rejects.
   */
  onError?: ((error: unknown, item: QueueItem<T> | null) => void) | undefined;
  /** How long a worker pauses after an error, in milliseconds. Default 1000. */
  pauseMs?: number | undefined;
}

/** Runs the consumer loop with `concurrency` workers. A failed item is requeued, so that it cannot block the others. */
export async function runWorker<T>(
  zk: ZooKeeper,
  take: (options: WaitOptions) => Promise<QueueItem<T>>,
  work: (value: T, item: QueueItem<T>) => unknown,
  { signal, concurrency = 1, onError, pauseMs = 1000 }: QueueRunOptions<T>,
): Promise<void> {
  const stop = linkedAbortController([signal]);
  const workOn = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      let item: QueueItem<T> | null = null;
      try {
        item = await take({ signal: stop.signal });
        await work(item.value, item);
        // Throws NotHeldError, which is ignored below, if `work` has already completed or released the item.
        await item.done();
      } catch (error) {
        if (error instanceof AbortError && item === null && stop.signal.aborted) return;
        // The lock is gone, so another consumer may have the item.
        if (error instanceof NotHeldError || isSessionReplaced(zk, error)) continue;
        // If requeueing is denied or the lock is lost, only release the item.
        await item?.requeue().catch(() => item?.release());
        if (onError === undefined || (item === null && !(error instanceof CodecError))) throw error;
        onError(error, item);
        await pause(zk.environment.clock, pauseMs, stop.signal);
      }
    }
  };

  const workers = Array.from({ length: concurrency }, () =>
    workOn().catch((error) => {
      stop.abort(error);
      throw error;
    }),
  );
  const outcomes = await Promise.allSettled(workers);
  // Remove the listener from `signal`, which may outlive this call.
  stop.abort();
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}
