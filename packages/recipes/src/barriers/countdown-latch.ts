import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { FOREVER, patiently, persist } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { until } from "../core/until.ts";
import { AtomicLong } from "../counters/atomic-long.ts";
import { decimal } from "../counters/numbers.ts";

/**
 * Thrown by {@link CountdownLatch.wait} when the latch node is deleted, because the count can then never reach zero.
 */
export class LatchDeletedError extends RecipeError {
  constructor(path: string) {
    super(path, `${path} was deleted while a caller was waiting on it; delete a latch only after all waiters have finished`);
  }
}

/**
 * A distributed countdown latch. Waiters block until the count reaches zero. The node stores the remaining count as
 * decimal digits.
 *
 * @example
 * const latch = new CountdownLatch(zk, "/latches/import", { count: 2 });
 * await latch.countDown();
 * await latch.countDown();
 * await latch.wait();
 */
export class CountdownLatch {
  readonly #zk: ZooKeeper;
  readonly #left: AtomicLong;

  /**
   * Sends no request.
   * @param count The initial count, at least 1. The value of the first process that counts down applies to all.
   * @throws TypeError if `count` is not a positive integer
   */
  constructor(zk: ZooKeeper, path: string, { count }: { count: number }) {
    if (!(Number.isSafeInteger(count) && count > 0)) throw new TypeError(`count is ${count}; it must be 1 or more`);
    this.#zk = zk;
    this.#left = new AtomicLong(zk, path, { format: "kazoo", initial: count });
  }

  /** The path of the latch node. */
  get path(): string {
    return this.#left.path;
  }

  /**
   * Decrements the count exactly once, even if the response is lost.
   * @returns The remaining count, which is never negative.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  countDown(options?: WaitOptions): Promise<number> {
    return this.#left.update((left) => Math.max(0, left - 1), options);
  }

  /** Returns the remaining count. */
  left(options?: WaitOptions): Promise<number> {
    return this.#left.get(options);
  }

  /**
   * Waits until the count is zero.
   * @throws LatchDeletedError, AbortError, RequestTimeoutError, SessionExpiredError
   */
  async wait(options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    let isKnown = false;
    await patiently(this.#zk, options, { op: "wait", path }, async (patience) => {
      await patience.wait(persist(() => this.#zk.sync(path, FOREVER)));
      await until(this.#zk, patience, async (now) => {
        // The node does not exist until the first countDown().
        const found = (await now.data(path)) ?? ((await now.stat(path)) === null ? null : await now.data(path));
        if (found === null && isKnown) throw new LatchDeletedError(path);
        isKnown = found !== null;
        return found !== null && (await decimal.decode(found.data, path)) === 0 ? true : undefined;
      });
    });
  }
}
