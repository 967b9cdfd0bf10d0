import type { WaitOptions } from "@vivarium/client";
import { type Deadline, type OptionNames, withDeadline } from "@vivarium/client/internal";
import { withStop } from "../core/abort.ts";
import { checkFunction } from "../core/arguments.ts";
import { type ErrorSource, reportError } from "../core/background-errors.ts";
import { awaitCleanUpBriefly } from "../core/clean-up.ts";
import type { LockHandle } from "../locking/index.ts";

/**
 * The base class of {@link Mutex}, {@link Semaphore}, {@link MultiLock} and the halves of a {@link ReadWriteLock}.
 *
 * @example
 * const lock: Lock = new Mutex(zk, "/locks/report");
 * await lock.run((held) => console.log("fencing token", held.token));
 */
export abstract class Lock<
  Held extends { readonly signal: AbortSignal; release(): Promise<void> } = LockHandle,
  Options extends WaitOptions = WaitOptions,
> {
  readonly #source: ErrorSource;
  readonly #optionNames: OptionNames<Options>;

  /** @internal */
  constructor(source: ErrorSource, optionNames: OptionNames<Options>) {
    this.#source = source;
    this.#optionNames = optionNames;
  }

  /** Acquires the lock. Returns null only if `waits` is false and the lock is not free. @internal */
  protected abstract take(deadline: Deadline, waits: boolean, options: Partial<Options>): Promise<Held | null>;

  /**
   * Waits for the lock and returns its handle. A caller that times out or aborts leaves no node behind.
   * @throws AbortError, RequestTimeoutError, EvictedError, ForeignNodeError, MissingChrootError, NoAuthError
   * @throws SessionExpiredError if the session ends and is not renewed
   */
  acquire(options?: Options): Promise<Held> {
    return this.#take("acquire", true, options) as Promise<Held>;
  }

  /**
   * Acquires the lock if it is free, and otherwise returns null. It does not wait for other holders, but it does wait
   * for a connection; limit that with `timeoutMs` or `signal`.
   * @throws QuotaExceededError if a quota leaves no capacity for the lock's node
   * @throws The same errors as {@link Lock.acquire}.
   */
  tryAcquire(options?: Options): Promise<Held | null> {
    return this.#take("tryAcquire", false, options);
  }

  /**
   * Runs `work` while holding the lock and returns its result. During an outage, the release finishes in the background.
   * @param work Its `stop` is aborted with a `NotHeldError` when the lock is lost, and with the reason of `signal` when
   *   that is aborted. An abort does not release the lock: it is held until `work` returns.
   * @param options `timeoutMs` limits only the acquisition. `signal` ends the acquisition, or tells `work` to stop.
   * @throws The error of `work`, or the same errors as {@link Lock.acquire}.
   */
  async run<T>(work: (lock: Held, stop: AbortSignal) => T | Promise<T>, options?: Options): Promise<T> {
    checkFunction("run: work", work);
    const signal = options?.signal;
    const lock = (await this.#take("run", true, options)) as Held;
    const release = (): Promise<void> => awaitCleanUpBriefly(this.#source, lock.release());
    let result: T;
    try {
      result = await withStop(lock.signal, signal, (stop) => work(lock, stop));
    } catch (error) {
      await release().catch((releaseError) => reportError(this.#source, "the release failed", releaseError));
      throw error;
    }
    await release();
    return result;
  }

  #take(op: string, waits: boolean, options: Partial<Options> = {}): Promise<Held | null> {
    const { zk, path } = this.#source;
    const context = { op, path, optionNames: this.#optionNames };
    return withDeadline(zk, options, context, (deadline) => {
      deadline.check();
      return this.take(deadline, waits, options);
    });
  }
}
