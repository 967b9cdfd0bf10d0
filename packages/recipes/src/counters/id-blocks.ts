import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { withDeadline } from "@vivarium/client/internal";
import { SingleFlight } from "../core/single-flight.ts";
import { AtomicLong, type CounterOptions } from "./atomic-long.ts";

/** Options for {@link IdBlocks}. */
export interface IdBlocksOptions extends CounterOptions {
  /** The number of ids to reserve at a time, at least 1. Default 1000. */
  size?: number | undefined;
}

/**
 * Generates cluster-wide unique ids. It reserves a block at a time from a shared counter, so most ids need no request.
 * The unused ids of a block are skipped when its process exits.
 *
 * Compatible with Curator's `CachedAtomicLong` on the same path.
 *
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
  readonly #taking = new SingleFlight(() => this.#take());

  /**
   * Sends no request.
   * @throws TypeError if `size` is not a positive integer
   */
  constructor(zk: ZooKeeper, path: string, { size = 1000, ...options }: IdBlocksOptions = {}) {
    if (!(Number.isSafeInteger(size) && size > 0)) throw new TypeError(`size is ${size}; it must be 1 or more`);
    this.#zk = zk;
    this.#counter = new AtomicLong(zk, path, options);
    this.#size = size;
  }

  /**
   * Returns the next id. A block whose reservation was not acknowledged is never used.
   * @throws The same errors as {@link AtomicLong.add}.
   */
  async next(options: WaitOptions = {}): Promise<number> {
    if (this.#next < this.#end) return this.#next++;
    return withDeadline(this.#zk, options, { op: "next", path: this.#counter.path }, async (deadline) => {
      while (this.#next >= this.#end) await this.#taking.get(deadline);
      return this.#next++;
    });
  }

  async #take(): Promise<void> {
    this.#end = await this.#counter.add(this.#size);
    this.#next = this.#end - this.#size;
  }
}
