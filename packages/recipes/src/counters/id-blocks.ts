/**
 * Numbers that nobody else gets, taken from a common counter a block at a time: most cost no request. Those of a block whose
 * owner ends are never given out. On one path with Curator's CachedAtomicLong.
 */
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { patiently } from "@vivarium/client/internal";
import { Shared } from "../core/shared.ts";
import { AtomicLong, type CounterOptions } from "./atomic-long.ts";

export interface IdBlocksOptions extends CounterOptions {
  /** Numbers taken at a time. Default 1000. */
  size?: number | undefined;
}

export class IdBlocks {
  readonly #zk: ZooKeeper;
  readonly #counter: AtomicLong;
  readonly #size: number;
  #next = 0;
  #end = 0;
  readonly #taking = new Shared(() => this.#take());

  constructor(zk: ZooKeeper, path: string, { size = 1000, ...options }: IdBlocksOptions = {}) {
    if (!(Number.isSafeInteger(size) && size > 0)) throw new TypeError(`size is ${size}; it must be 1 or more`);
    this.#zk = zk;
    this.#counter = new AtomicLong(zk, path, options);
    this.#size = size;
  }

  /** @throws as `AtomicLong.add`; a block that was taken but not acknowledged is never given out */
  async next(options: WaitOptions = {}): Promise<number> {
    if (this.#next < this.#end) return this.#next++;
    return patiently(this.#zk, options, { op: "next", path: this.#counter.path }, async (patience) => {
      while (this.#next >= this.#end) await this.#taking.get(patience);
      return this.#next++;
    });
  }

  async #take(): Promise<void> {
    this.#end = await this.#counter.add(this.#size);
    this.#next = this.#end - this.#size;
  }
}
