import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { AtomicValue } from "./atomic-value.ts";
import { bigEndian, decimal, type NumberFormat } from "./numbers.ts";

/** Options for {@link AtomicLong}. */
export interface CounterOptions {
  /** The encoding: that of Curator's `DistributedAtomicLong` or kazoo's `Counter`. Default "curator". */
  format?: NumberFormat | undefined;
  /** The value before the first write. Default 0. */
  initial?: number | undefined;
}

/**
 * A distributed counter. Each update is applied exactly once. Values must be safe integers (magnitude below 2^53).
 *
 * Compatible with Curator's `DistributedAtomicLong` and, with `format: "kazoo"`, kazoo's `Counter`.
 *
 * @example
 * const visits = new AtomicLong(zk, "/counters/visits");
 * console.log(await visits.increment());
 */
export class AtomicLong extends AtomicValue<number> {
  /** Sends no request. The node is created by the first update. */
  constructor(zk: ZooKeeper, path: string, { format = "curator", initial = 0 }: CounterOptions = {}) {
    super(zk, path, { codec: format === "kazoo" ? decimal : bigEndian(8), initial });
  }

  /**
   * Adds `amount` and returns the new value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  add(amount: number, options?: WaitOptions): Promise<number> {
    return this.update((value) => value + amount, options);
  }

  /**
   * Adds 1 and returns the new value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  increment(options?: WaitOptions): Promise<number> {
    return this.add(1, options);
  }

  /**
   * Subtracts 1 and returns the new value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  decrement(options?: WaitOptions): Promise<number> {
    return this.add(-1, options);
  }
}
