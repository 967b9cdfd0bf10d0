import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { Journal } from "../core/journal.ts";
import { ServerClock } from "../core/server-clock.ts";
import type { WatchingReader } from "../core/until.ts";
import { BaseQueue, type QueueOptions } from "./base-queue.ts";
import { DELAY, type Entry } from "./entry-names.ts";

/** Options for {@link DelayQueue.put}. */
export interface DelayedPutOptions extends WaitOptions {
  /** The delay in milliseconds after which the item becomes available. */
  delayMs?: number | undefined;
  /** The time at which the item becomes available. */
  at?: Date | undefined;
}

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
  readonly #clock: ServerClock;

  /** Sends no request. */
  constructor(zk: ZooKeeper, path: string, options: Omit<QueueOptions<T>, "format">) {
    super(zk, path, DELAY, options);
    this.#clock = new ServerClock(Journal.forRecipe({ zk, recipe: "DelayQueue", path }, options));
  }

  /**
   * Adds a value that becomes available after `delay`.
   * @throws TypeError if `delay` is invalid
   * @throws The same errors as {@link Queue.put}.
   */
  async put(value: T, { delayMs = Number.NaN, at, ...options }: DelayedPutOptions): Promise<void> {
    const dueMs = at instanceof Date ? at.getTime() : (await this.#clock.nowMs()) + delayMs;
    if (!(dueMs >= 0 && dueMs <= Number.MAX_SAFE_INTEGER)) {
      throw new TypeError("put: expected either delayMs or at, as in { delayMs: 5000 }");
    }
    await this.add(value, { rank: Math.round(dueMs) }, options);
  }

  protected override async ready(entries: Entry[], reader: WatchingReader): Promise<Entry[]> {
    const nowMs = await this.#clock.nowMs();
    const next = entries.findIndex(({ rank }) => rank > nowMs);
    const first = entries[next];
    if (first === undefined) return entries;
    reader.wakeAfter(first.rank - nowMs);
    return entries.slice(0, next);
  }
}
