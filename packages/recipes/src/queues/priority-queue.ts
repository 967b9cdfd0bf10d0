import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { BaseQueue, type QueueOptions } from "./base-queue.ts";
import { PRIORITY } from "./entry-names.ts";

/**
 * A queue that delivers the item with the lowest priority number first.
 *
 * Compatible with Curator's `DistributedPriorityQueue` (built with `lockPath`) and, with `format: "kazoo"`, kazoo's
 * `LockingQueue`.
 *
 * @example
 * const jobs = new PriorityQueue(zk, "/queues/jobs", { codec: text });
 * await jobs.put("urgent", { priority: 1 });
 * await jobs.run((value) => console.log(value));
 */
export class PriorityQueue<T> extends BaseQueue<T> {
  readonly #lowest: number;
  readonly #highest: number;

  /**
   * Sends no request.
   * @throws TypeError for the "zookeeper" format, which has no priorities
   */
  constructor(zk: ZooKeeper, path: string, options: QueueOptions<T>) {
    const { format = "curator" } = options;
    const names = PRIORITY[format];
    if (names === undefined)
      throw new TypeError(`format is "${format}", which has no priorities; use "curator" or "kazoo"`);
    super(zk, path, names, options);
    this.#lowest = format === "kazoo" ? 0 : -(2 ** 31);
    this.#highest = format === "kazoo" ? 999 : 2 ** 31 - 1;
  }

  /**
   * Adds a value. `priority` is a 32-bit integer, or 0 to 999 in kazoo's format. Lower numbers are taken first.
   * @throws TypeError if `priority` is out of range
   * @throws The same errors as {@link Queue.put}.
   */
  async put(value: T, { priority, ...options }: WaitOptions & { priority: number }): Promise<void> {
    if (!(Number.isInteger(priority) && priority >= this.#lowest && priority <= this.#highest)) {
      throw new TypeError(`priority is ${priority}; it must be an integer from ${this.#lowest} to ${this.#highest}`);
    }
    await this.add(value, { rank: priority }, options);
  }

  protected override get isStrict(): boolean {
    return true;
  }
}
