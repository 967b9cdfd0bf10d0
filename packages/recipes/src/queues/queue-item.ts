import { CreateMode, type Data, NoNodeError, SessionExpiredError, type Transaction } from "@vivarium/client";
import { NotHeldError } from "../core/errors.ts";
import type { Journal } from "../core/journal.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import { withIndex } from "../core/transaction-prefix.ts";
import type { Entry } from "./entry-names.ts";

export interface ItemSource {
  readonly journal: Journal;
  readonly path: string;
  readonly entry: Entry;
  /** The raw data of the entry's node. */
  readonly body: Data;
  /** The path prefix for a new entry with the same rank and id. */
  readonly requeuePrefix: string;
}

/**
 * A value taken from a queue, together with its lock. The entry stays in the queue until `done` is called, so it is
 * delivered again if the consumer crashes (at-least-once delivery).
 *
 * @example
 * const item = await new Queue(zk, "/queues/mail", { codec: text }).take();
 * await item.done((tx) => tx.setData("/last-mail", item.value));
 */
export class QueueItem<T> implements AsyncDisposable {
  /** The decoded value. */
  readonly value: T;
  /** The id given to {@link Queue.put}, if any. */
  readonly id: string | undefined;
  readonly #source: ItemSource;
  readonly #lock: LockHandle;

  /** @internal */
  constructor(value: T, source: ItemSource, lock: LockHandle) {
    this.value = value;
    this.id = source.entry.id;
    this.#source = source;
    this.#lock = lock;
  }

  /** The path of the entry's node. */
  get path(): string {
    return this.#source.path;
  }

  /** Aborted with a `NotHeldError` when the lock is lost, after which another consumer can take the item. */
  get signal(): AbortSignal {
    return this.#lock.signal;
  }

  /** False after `done`, `release` and `requeue`, and when the lock is lost. */
  get isHeld(): boolean {
    return this.#lock.isHeld;
  }

  /**
   * Removes the item from the queue.
   * @param build Adds writes to the same transaction, so that they are applied exactly once per item.
   * @throws NotHeldError if the lock was lost; nothing is written
   * @throws The error of the failing operation otherwise.
   */
  done(build: (tx: Transaction) => unknown = () => undefined): Promise<void> {
    return this.#end(build);
  }

  /**
   * Moves the item to the end of the queue for another attempt.
   * @throws NotHeldError
   */
  requeue(): Promise<void> {
    const { requeuePrefix, body } = this.#source;
    return this.#end((tx) => tx.create(requeuePrefix, body, { mode: CreateMode.PERSISTENT_SEQUENTIAL }));
  }

  /** Unlocks the item and leaves it at its position in the queue. Does nothing after `done`. */
  release(): Promise<void> {
    return this.#lock.release();
  }

  /** Calls `release`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #end(build: (tx: Transaction) => unknown): Promise<void> {
    const { journal, path } = this.#source;
    const ownPaths = [this.#lock.path, path];
    return this.#lock.releaseIn(async () => {
      try {
        await journal.commit((tx) => {
          for (const ownPath of ownPaths) tx.delete(ownPath);
          build(tx);
          return tx;
        });
      } catch (error) {
        // The lock ended with the session and nothing was written, so report NotHeldError.
        if (error instanceof SessionExpiredError && !error.mayHaveHappened) this.#lock.assertHeld();
        if (!(error instanceof NoNodeError) || error.index === undefined) throw error;
        const lostPath = ownPaths[error.index];
        throw lostPath === undefined
          ? withIndex(error, error.index - ownPaths.length)
          : new NotHeldError(lostPath, "deleted");
      }
    });
  }
}
