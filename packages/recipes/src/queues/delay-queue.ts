import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { type Deadline, type OptionNames, WAIT_OPTIONS } from "@vivarium/client/internal";
import { BaseQueue } from "./base-queue.ts";
import { DELAY } from "./entry-names.ts";
import type { PreparedPut } from "./prepared-put.ts";
import { checkValue, type QueueOptions, QueueSettings } from "./queue-options.ts";

/** Options for {@link DelayQueue.put} and {@link DelayQueue.preparePut}. Exactly one of `delayMs` and `at` is required. */
export interface DelayedPutOptions extends WaitOptions {
  /** The delay in milliseconds (0 or more) after which the item becomes available. */
  delayMs?: number | undefined;
  /** The time at which the item becomes available. */
  at?: Date | undefined;
}

const PUT_OPTIONS: OptionNames<DelayedPutOptions> = { ...WAIT_OPTIONS, delayMs: true, at: true };

/**
 * A queue whose items become available after a delay, measured on the leader's clock.
 *
 * Compatible with Curator's `DistributedDelayQueue` (built with `lockPath`), which uses each process's local clock.
 *
 * @example
 * const reminders = new DelayQueue(zk, "/queues/reminders", { codec: text });
 * await reminders.put("renew the certificate", { delayMs: 60_000 });
 * await reminders.run((value) => console.log(value));
 */
export class DelayQueue<T> extends BaseQueue<T> {
  /**
   * Sends no request.
   * @throws TypeError for an invalid argument, and for any format but "curator", because the others have no due times
   */
  constructor(zk: ZooKeeper, path: string, options: QueueOptions<T> & { format?: "curator" | undefined }) {
    super(new QueueSettings({ recipe: "DelayQueue", formats: { curator: DELAY } }, zk, path, options));
  }

  /**
   * Adds a value that becomes available after `delayMs` or at the time `at`, waiting while the queue is full.
   * @throws TypeError unless exactly one of `delayMs` and `at` is given, and valid
   * @throws The same errors as {@link Queue.put}.
   */
  put(value: T, options: DelayedPutOptions): Promise<void> {
    const add = async (deadline: Deadline): Promise<void> =>
      this.add(value, async () => ({ rank: await this.#dueMs("put", options, deadline) }), deadline);
    return this.within("put", options, add, PUT_OPTIONS);
  }

  /**
   * Prepares a `put` that joins a transaction; see {@link Queue.preparePut}. `delayMs` counts from this call.
   * @throws The same errors as `put`. The value is not added.
   */
  preparePut(value: T, options: DelayedPutOptions): Promise<PreparedPut> {
    const prepare = async (deadline: Deadline): Promise<PreparedPut> =>
      this.prepare(value, async () => ({ rank: await this.#dueMs("preparePut", options, deadline) }), deadline);
    return this.within("preparePut", options, prepare, PUT_OPTIONS);
  }

  async #dueMs(op: string, { delayMs, at }: DelayedPutOptions, deadline: Deadline): Promise<number> {
    if ((delayMs === undefined) === (at === undefined)) {
      throw new TypeError(`${op}: expected exactly one of delayMs and at, as in ${op}(value, { delayMs: 5000 })`);
    }
    if (delayMs === undefined) {
      const dueMs = at instanceof Date ? at.getTime() : Number.NaN;
      checkValue(`${op}: at`, at, dueMs >= 0, "a valid Date after 1970, as in { at: new Date(2030, 0, 1) }");
      return dueMs;
    }
    const isValid = typeof delayMs === "number" && delayMs >= 0 && delayMs < 2 ** 52;
    checkValue(`${op}: delayMs`, delayMs, isValid, "0 or more milliseconds, as in { delayMs: 5000 }");
    return Math.round((await this.settings.clock.nowMs(deadline)) + delayMs);
  }
}
