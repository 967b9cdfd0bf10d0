import { NoNodeError, NotEmptyError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryIgnoringNoNode, retryOnConnectionLoss, withDeadline } from "@vivarium/client/internal";
import { parentOf } from "../core/parents.ts";
import { SingleFlight } from "../core/single-flight.ts";
import { until, type WatchingReader } from "../core/until.ts";
import type { QueueOptions } from "./base-queue.ts";
import { Queue } from "./queue.ts";
import type { QueueItem } from "./queue-item.ts";
import { type QueueRunOptions, runWorker } from "./worker.ts";

/** Options for {@link ShardedQueue}. */
export interface ShardedQueueOptions<T> extends Omit<QueueOptions<T>, "format" | "lockPath" | "maxItems"> {
  /** The approximate number of entries per shard, from 1 to 10,000. Default 5000. */
  shardItems?: number | undefined;
}

const SHARD = /^shard-(\d{10})$/;

/**
 * A queue for large backlogs. It is split into shards, because a server cannot list a node with too many children.
 *
 * ```text
 * /queues/events
 *   shard-0000000007    consumed first, and deleted when empty
 *   shard-0000000008    receives new entries until it is full
 * ```
 *
 * Shard names are deterministic, so any producer can create the next shard. A shard is deleted in one transaction,
 * which fails while it has entries.
 *
 * @example
 * const events = new ShardedQueue(zk, "/queues/events", { codec: text });
 * await events.put("signed up");
 * await events.run((value) => console.log(value), { concurrency: 4 });
 */
export class ShardedQueue<T> {
  /** The path of the queue. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #options: ShardedQueueOptions<T>;
  readonly #shardItems: number;
  /** The shards by number. */
  readonly #shards = new Map<number, Queue<T>>();
  /** The shard that receives puts, and the number of puts left before its size is checked again. */
  #target = { number: 0, left: 0 };
  readonly #newTarget = new SingleFlight(() => this.#findTarget());
  /** The shard that items are taken from. */
  #source: Queue<T> | undefined;
  readonly #newSource: SingleFlight<Queue<T>>;

  /**
   * Sends no request.
   * @throws TypeError if `shardItems` is out of range
   */
  constructor(zk: ZooKeeper, path: string, options: ShardedQueueOptions<T>) {
    const { shardItems = 5000 } = options;
    if (!(Number.isSafeInteger(shardItems) && shardItems > 0 && shardItems <= 10_000)) {
      throw new TypeError(`shardItems is ${shardItems}; it must be from 1 to 10000`);
    }
    this.#zk = zk;
    this.path = path;
    this.#options = options;
    this.#shardItems = shardItems;
    this.#newSource = new SingleFlight((signal) =>
      withDeadline(zk, { signal }, { op: "take", path }, (deadline) =>
        until(zk, deadline, (reader) => this.#findSource(reader)),
      ),
    );
  }

  #shard(number: number): Queue<T> {
    let shard = this.#shards.get(number);
    if (shard === undefined) {
      // kazoo's layout keeps the entries and locks below one node.
      const options = { ...this.#options, format: "kazoo", maxItems: Number.POSITIVE_INFINITY } as const;
      shard = new Queue(this.#zk, this.#pathOf(number), { journalPath: parentOf(this.path), ...options });
      this.#shards.set(number, shard);
    }
    return shard;
  }

  #pathOf(number: number): string {
    return `${this.path}/shard-${String(number).padStart(10, "0")}`;
  }

  /**
   * Appends a value to the newest shard.
   * @throws The same errors as {@link Queue.put}.
   */
  put(value: T, options: WaitOptions = {}): Promise<void> {
    return withDeadline(this.#zk, options, { op: "put", path: this.path }, async (deadline) => {
      while (this.#target.left <= 0) await this.#newTarget.get(deadline);
      this.#target.left--;
      await deadline.wait(this.#shard(this.#target.number).put(value));
    });
  }

  /**
   * Selects the shard for puts. Other producers write to it too, so its size is checked again once this producer has
   * used a tenth of its free capacity.
   */
  async #findTarget(): Promise<void> {
    let number = numbersIn(await this.#children()).at(-1) ?? 0;
    let capacity = this.#shardItems - (await this.#shard(number).size());
    if (capacity <= 0) {
      number++;
      capacity = this.#shardItems;
    }
    this.#target = { number, left: Math.ceil(capacity / 10) };
  }

  async #children(): Promise<string[]> {
    return (await retryIgnoringNoNode(() => this.#zk.getChildren(this.path, NO_TIMEOUT)))?.children ?? [];
  }

  /** Returns the number of entries in all shards, including those that are taken but not done. */
  async size(): Promise<number> {
    const sizes = await Promise.all(numbersIn(await this.#children()).map((number) => this.#shard(number).size()));
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  /**
   * Waits for an item and takes it from the oldest shard that has one.
   * @throws The same errors as {@link Queue.take}.
   */
  take(options: WaitOptions = {}): Promise<QueueItem<T>> {
    return withDeadline(this.#zk, options, { op: "take", path: this.path }, async (deadline) => {
      for (;;) {
        const item = await this.#source?.takeCandidate(deadline);
        if (item !== null && item !== undefined) return item;
        this.#source = await this.#newSource.get(deadline);
      }
    });
  }

  async #findSource(reader: WatchingReader): Promise<Queue<T> | undefined> {
    const numbers = numbersIn(await reader.children(this.path));
    for (const number of numbers) {
      const shard = this.#shard(number);
      if (await shard.refreshCandidates(reader)) return shard;
      if (number !== numbers.at(-1)) await this.#removeIfEmpty(number);
    }
    return undefined;
  }

  async #removeIfEmpty(number: number): Promise<void> {
    const path = this.#pathOf(number);
    try {
      if ((await this.#shard(number).size()) > 0) return;
      await retryOnConnectionLoss(() =>
        this.#zk.multi().delete(`${path}/taken`).delete(`${path}/entries`).delete(path).commit(NO_TIMEOUT),
      );
      this.#shards.delete(number);
    } catch (error) {
      // Another client has deleted the shard or is still writing to it.
      if (!(error instanceof NoNodeError || error instanceof NotEmptyError)) throw error;
    }
  }

  /** Takes items and runs `work` on each; see {@link Queue.run}. */
  run(work: (value: T, item: QueueItem<T>) => unknown, options: QueueRunOptions<T> = {}): Promise<void> {
    return runWorker(this.#zk, (waiting) => this.take(waiting), work, options);
  }
}

/** Returns the shard numbers in ascending order. */
function numbersIn(children: readonly string[]): number[] {
  return children
    .flatMap((name) => SHARD.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}
