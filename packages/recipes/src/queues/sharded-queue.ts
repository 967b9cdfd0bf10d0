import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import type { OptionNames } from "@vivarium/client/internal";
import { BaseQueue } from "./base-queue.ts";
import { PLAIN } from "./entry-names.ts";
import { ShardedLayout } from "./layouts.ts";
import type { PreparedPut } from "./prepared-put.ts";
import { checkValue, QUEUE_OPTIONS, type QueueOptions, QueueSettings } from "./queue-options.ts";

/**
 * Options for {@link ShardedQueue}.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface ShardedQueueOptions<T> extends Omit<QueueOptions<T>, "format" | "lockPath" | "maxItems"> {
  /** The approximate number of entries per shard, from 1 to 10,000. Default 5000. */
  shardItems?: number | undefined;
}

const DEFAULT_SHARD_ITEMS = 5000;

const { format: _format, lockPath: _lockPath, maxItems: _maxItems, ...SHARED_OPTIONS } = QUEUE_OPTIONS;
const OPTIONS: OptionNames<ShardedQueueOptions<unknown>> = { ...SHARED_OPTIONS, shardItems: true };

/**
 * A queue for large backlogs. It is split into shards, because a server cannot list a node with too many children.
 *
 * ```text
 * /queues/events
 *   shard-0000000007    consumed first, and deleted when empty
 *   shard-0000000008    receives new entries until it is full
 * ```
 *
 * Any producer can create the next shard. A shard is deleted in one transaction, which fails while it has entries.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 * @example
 * const events = new ShardedQueue(zk, "/queues/events", { codec: text });
 * await events.put("signed up");
 * await events.run((value) => console.log(value), { concurrency: 4 });
 */
export class ShardedQueue<T> extends BaseQueue<T> {
  /**
   * Sends no request.
   * @throws TypeError for an invalid argument
   */
  constructor(zk: ZooKeeper, path: string, options: ShardedQueueOptions<T>) {
    // kazoo's layout keeps the entries and locks of a shard below one node.
    const kind = { recipe: "ShardedQueue", formats: { kazoo: PLAIN.kazoo }, optionNames: OPTIONS };
    const settings = new QueueSettings(kind, zk, path, options);
    const { shardItems = DEFAULT_SHARD_ITEMS } = options;
    const isValid = Number.isInteger(shardItems) && shardItems > 0 && shardItems <= 10_000;
    checkValue("ShardedQueue: shardItems", shardItems, isValid, "an integer from 1 to 10000");
    super(settings, new ShardedLayout(settings, shardItems));
  }

  /**
   * Appends a value to the newest shard.
   * @throws The same errors as {@link Queue.put}.
   */
  put(value: T, options: WaitOptions = {}): Promise<void> {
    return this.within("put", options, (deadline) => this.add(value, { rank: 0 }, deadline));
  }

  /**
   * Prepares a `put` that joins a transaction; see {@link Queue.preparePut}.
   * @throws The same errors as `put`. The value is not added.
   */
  preparePut(value: T, options: WaitOptions = {}): Promise<PreparedPut> {
    return this.within("preparePut", options, (deadline) => this.prepare(value, { rank: 0 }, deadline));
  }
}
