/** A consumer's loop: several items at a time, nothing lost, and no item that fails over and over can keep it busy. */
import { AbortError, CodecError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { isReplaced } from "@vivarium/client/internal";
import { NotHeldError } from "../core/errors.ts";
import { pause, stopWith } from "../core/stop.ts";
import type { Item } from "./item.ts";

export interface ProcessOptions<T> {
  /** Ends it: what is under way is finished first. */
  signal?: AbortSignal | undefined;
  /** Items at a time. Default 1. */
  concurrency?: number | undefined;
  /** Told of what went wrong, with the item unless it could not be read; then it goes on. Default: `process` rejects. */
  onError?: ((error: unknown, item: Item<T> | null) => void) | undefined;
  /** After an error, milliseconds until the next item is taken in its place. Default 1000. */
  pauseMs?: number | undefined;
}

export async function processItems<T>(
  zk: ZooKeeper,
  take: (options: WaitOptions) => Promise<Item<T>>,
  work: (value: T, item: Item<T>) => unknown,
  { signal, concurrency = 1, onError, pauseMs = 1000 }: ProcessOptions<T>,
): Promise<void> {
  const stop = stopWith([signal]);
  const workOn = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      let item: Item<T> | null = null;
      try {
        item = await take({ signal: stop.signal });
        await work(item.value, item);
        // Refused if the work has done that already, or given the item back.
        await item.done();
      } catch (error) {
        if (error instanceof AbortError && item === null && stop.signal.aborted) return;
        // If the lock is lost somebody else has it by now.
        if (error instanceof NotHeldError || isReplaced(zk, error)) continue;
        // Where that is not permitted, or somebody else has it by now, it is only given back.
        await item?.requeue().catch(() => item?.release());
        if (onError === undefined || (item === null && !(error instanceof CodecError))) throw error;
        onError(error, item);
        await pause(zk.ports.clock, pauseMs, stop.signal);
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
  // Lets go of the signal, which may outlive this.
  stop.abort();
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}
