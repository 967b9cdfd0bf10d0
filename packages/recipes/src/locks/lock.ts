import type { WaitOptions } from "@vivarium/client";
import type { LockHandle } from "../core/lock-handle.ts";

/**
 * The base class of {@link Mutex}, {@link Semaphore}, {@link MultiLock} and the halves of a {@link ReadWriteLock}.
 *
 * @example
 * const lock: Lock = new Mutex(zk, "/locks/report");
 * await lock.run((held) => console.log("fencing token", held.token));
 */
export abstract class Lock<
  Held extends { release(): Promise<void> } = LockHandle,
  Options extends WaitOptions = WaitOptions,
> {
  /** Acquires the lock. Returns null only if `waits` is false and the lock is not free. */
  protected abstract take(options: Options | undefined, waits: boolean): Promise<Held | null>;

  /**
   * Waits for the lock and returns its handle. A caller that times out or aborts leaves no node behind.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, EvictedError, ForeignNodeError, NoAuthError
   */
  acquire(options?: Options): Promise<Held> {
    return this.take(options, true) as Promise<Held>;
  }

  /**
   * Acquires the lock if it is free, and otherwise returns null.
   * @throws The same errors as {@link Lock.acquire}.
   */
  tryAcquire(options?: Options): Promise<Held | null> {
    return this.take(options, false);
  }

  /** Runs `work` while holding the lock and returns its result. `work` should stop when `lock.signal` is aborted. */
  async run<T>(work: (lock: Held) => T | Promise<T>, options?: Options): Promise<T> {
    const lock = await this.acquire(options);
    try {
      return await work(lock);
    } finally {
      await lock.release();
    }
  }
}
