/** Holds everybody back until something was done so many times. Its node has what is left to be done, in digits. */
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { FOREVER, patiently, persist } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { until } from "../core/until.ts";
import { AtomicLong } from "../counters/atomic-long.ts";
import { decimal } from "../counters/numbers.ts";

/** The latch was deleted: nobody will count it down any more. */
export class LatchDeletedError extends RecipeError {
  constructor(path: string) {
    super(path, `${path} was deleted while it was waited for: delete a latch only when nobody needs it any more`);
  }
}

export class CountdownLatch {
  readonly #zk: ZooKeeper;
  readonly #left: AtomicLong;

  /** @param count from 1; of the first who uses the latch it counts, for all */
  constructor(zk: ZooKeeper, path: string, { count }: { count: number }) {
    if (!(Number.isSafeInteger(count) && count > 0)) throw new TypeError(`count is ${count}; it must be 1 or more`);
    this.#zk = zk;
    this.#left = new AtomicLong(zk, path, { format: "kazoo", initial: count });
  }

  get path(): string {
    return this.#left.path;
  }

  /** One is done: counted once, also when its answer is lost. Gives what is left, at least 0. @throws as AtomicValue.update */
  countDown(options?: WaitOptions): Promise<number> {
    return this.#left.update((left) => Math.max(0, left - 1), options);
  }

  /** What is left. */
  left(options?: WaitOptions): Promise<number> {
    return this.#left.get(options);
  }

  /** Resolves when nothing is left. @throws LatchDeletedError, AbortError, RequestTimeoutError, SessionExpiredError */
  async wait(options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    let isKnown = false;
    await patiently(this.#zk, options, { op: "wait", path }, async (patience) => {
      await patience.wait(persist(() => this.#zk.sync(path, FOREVER)));
      await until(this.#zk, patience, async (now) => {
        // Before anybody has counted there is no node.
        const found = (await now.data(path)) ?? ((await now.stat(path)) === null ? null : await now.data(path));
        if (found === null && isKnown) throw new LatchDeletedError(path);
        isKnown = found !== null;
        return found !== null && (await decimal.decode(found.data, path)) === 0 ? true : undefined;
      });
    });
  }
}
