import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryOnConnectionLoss, withDeadline } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { until } from "../core/until.ts";
import { AtomicLong } from "../counters/atomic-long.ts";
import { decimal } from "../counters/numbers.ts";

/**
 * Thrown by {@link CountdownLatch.wait} when the latch node is deleted, because the count can then never reach zero.
 *
 * @example
 * try {
 *   await new CountdownLatch(zk, "/latches/import", { count: 2 }).wait();
 * } catch (error) {
 *   if (!(error instanceof LatchDeletedError)) throw error;
 *   console.warn("the import was cancelled");
 * }
 */
export class LatchDeletedError extends RecipeError {
  /** Creates the error for the latch at `path`. */
  constructor(path: string) {
    super(
      path,
      `${path} was deleted while a caller was waiting on it; delete a latch only after all waiters have finished`,
    );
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
  readonly #remaining: AtomicLong;

  /**
   * Sends no request.
   * @param count The initial count, at least 1. The value of the first process that counts down applies to all.
   * @throws TypeError if `count` is not a positive integer
   */
  constructor(zk: ZooKeeper, path: string, { count }: { count: number }) {
    if (!(Number.isSafeInteger(count) && count > 0)) throw new TypeError(`count is ${count}; it must be 1 or more`);
    this.#zk = zk;
    this.#remaining = new AtomicLong(zk, path, { format: "kazoo", initial: count });
  }

  /** The path of the latch node. */
  get path(): string {
    return this.#remaining.path;
  }

  /**
   * Decrements the count exactly once, even if the response is lost.
   * @returns The remaining count, which is never negative.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  countDown(options?: WaitOptions): Promise<number> {
    return this.#remaining.update((remaining) => Math.max(0, remaining - 1), options);
  }

  /** Returns the remaining count. */
  remaining(options?: WaitOptions): Promise<number> {
    return this.#remaining.get(options);
  }

  /**
   * Waits until the count is zero.
   * @throws LatchDeletedError, AbortError, RequestTimeoutError, SessionExpiredError
   */
  async wait(options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    let hasExisted = false;
    await withDeadline(this.#zk, options, { op: "wait", path }, async (deadline) => {
      await deadline.wait(retryOnConnectionLoss(() => this.#zk.sync(path, NO_TIMEOUT)));
      await until(this.#zk, deadline, async (reader) => {
        // The node does not exist until the first countDown().
        const node = (await reader.data(path)) ?? ((await reader.stat(path)) === null ? null : await reader.data(path));
        if (node === null && hasExisted) throw new LatchDeletedError(path);
        hasExisted = node !== null;
        return node !== null && (await decimal.decode(node.data, path)) === 0 ? true : undefined;
      });
    });
  }
}
