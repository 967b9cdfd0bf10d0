import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { checkWaitOptions } from "@vivarium/client/internal";
import { describeValue } from "../core/arguments.ts";
import { AtomicValue } from "./atomic-value.ts";
import { COUNTER_OPTIONS, type CounterOptions, checkCounterArguments } from "./counter-options.ts";
import { bigEndian, decimal } from "./numbers.ts";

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
  /**
   * Sends no request. The node is created by the first update.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: CounterOptions = {}) {
    checkCounterArguments("AtomicLong", zk, path, options, COUNTER_OPTIONS);
    const { format, initial = 0, acl, journalPath } = options;
    super(zk, path, { codec: format === "kazoo" ? decimal : bigEndian(8), initial, acl, journalPath });
  }

  /**
   * Adds `amount`, an integer that may be negative, and returns the new value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  add(amount: number, options: WaitOptions = {}): Promise<number> {
    return this.#add("add", amount, options);
  }

  /**
   * Adds 1 and returns the new value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  increment(options: WaitOptions = {}): Promise<number> {
    return this.#add("increment", 1, options);
  }

  /**
   * Subtracts 1 and returns the new value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  decrement(options: WaitOptions = {}): Promise<number> {
    return this.#add("decrement", -1, options);
  }

  async #add(op: string, amount: number, options: WaitOptions): Promise<number> {
    if (!Number.isSafeInteger(amount)) {
      throw new TypeError(`add: amount is ${describeValue(amount)}; expected an integer, as in add(5)`);
    }
    checkWaitOptions(options, { op, path: this.path });
    return this.update((value) => value + amount, options);
  }
}
