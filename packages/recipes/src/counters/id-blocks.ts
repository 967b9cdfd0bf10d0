import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { checkWaitOptions, type OptionNames, withDeadline } from "@vivarium/client/internal";
import { describeValue } from "../core/arguments.ts";
import { SingleFlight } from "../core/single-flight.ts";
import { AtomicLong } from "./atomic-long.ts";
import { COUNTER_OPTIONS, type CounterOptions, checkCounterArguments } from "./counter-options.ts";

/**
 * Options for {@link IdBlocks}.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface IdBlocksOptions extends CounterOptions {
  /** The number of ids to reserve at a time, at least 1. Default 1000. */
  size?: number | undefined;
}

const OPTIONS: OptionNames<IdBlocksOptions> = { size: true, ...COUNTER_OPTIONS };

/**
 * Generates cluster-wide unique ids. It reserves a block at a time from a shared counter, so most ids need no request.
 * The unused ids of a block are skipped when its process exits.
 *
 * Compatible with Curator's `CachedAtomicLong` on the same path.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 * @example
 * const ids = new IdBlocks(zk, "/ids/orders", { size: 100 });
 * console.log(await ids.next());
 */
export class IdBlocks {
  readonly #zk: ZooKeeper;
  readonly #counter: AtomicLong;
  readonly #size: number;
  #next = 0;
  #end = 0;
  readonly #taking = new SingleFlight((signal) => this.#take(signal));

  /**
   * Sends no request.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: IdBlocksOptions = {}) {
    checkCounterArguments("IdBlocks", zk, path, options, OPTIONS);
    const { size = 1000, ...counterOptions } = options;
    if (!(Number.isSafeInteger(size) && size > 0)) {
      throw new TypeError(`IdBlocks: size is ${describeValue(size)}; expected an integer of 1 or more`);
    }
    this.#zk = zk;
    this.#counter = new AtomicLong(zk, path, counterOptions);
    this.#size = size;
  }

  /**
   * Returns the next id. A block whose reservation was not acknowledged is never used.
   * @throws The same errors as {@link AtomicLong.add}.
   */
  async next(options: WaitOptions = {}): Promise<number> {
    const context = { op: "next", path: this.#counter.path };
    checkWaitOptions(options, context);
    if (this.#next < this.#end && options.signal?.aborted !== true) return this.#next++;
    return withDeadline(this.#zk, options, context, async (deadline) => {
      deadline.check();
      while (this.#next >= this.#end) await this.#taking.get(deadline);
      return this.#next++;
    });
  }

  async #take(signal: AbortSignal): Promise<void> {
    this.#end = await this.#counter.add(this.#size, { signal });
    this.#next = this.#end - this.#size;
  }
}
