import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { BaseQueue, type QueueOptions } from "./base-queue.ts";
import { PLAIN } from "./entry-names.ts";

/** Options for {@link Queue.put}. */
export interface PutOptions extends WaitOptions {
  /** An id for {@link Queue.remove}: 1 to 64 characters other than `/` and `|`. Requires the "curator" format. */
  id?: string | undefined;
}

const ID = /^[^/|]{1,64}$/u;

/**
 * A distributed FIFO queue with at-least-once delivery: an item is not lost if its consumer crashes.
 *
 * Compatible with Curator's `DistributedQueue` and `DistributedIdQueue` (built with `lockPath`) and, with `format:
 * "kazoo"`, kazoo's `LockingQueue`.
 *
 * @example
 * const mail = new Queue(zk, "/queues/mail", { codec: text });
 * await mail.put("hello");
 * const item = await mail.take();
 * console.log(item.value);
 * await item.done();
 */
export class Queue<T> extends BaseQueue<T> {
  readonly #hasIds: boolean;

  /** Sends no request. */
  constructor(zk: ZooKeeper, path: string, options: QueueOptions<T>) {
    const { format = "curator" } = options;
    super(zk, path, PLAIN[format], options);
    this.#hasIds = format === "curator";
  }

  /**
   * Appends a value, waiting while the queue is full.
   * @throws CodecError if the value cannot be encoded
   * @throws AbortError, RequestTimeoutError or SessionExpiredError; the value may have been added
   */
  async put(value: T, { id, ...options }: PutOptions = {}): Promise<void> {
    if (id !== undefined) this.#checkId(id);
    await this.add(value, { rank: 0, id }, options);
  }

  #checkId(id: string): void {
    if (!this.#hasIds) throw new TypeError("only Curator's format supports ids; omit `id` or `format`");
    if (!ID.test(id)) throw new TypeError(`id is "${id}"; it must have 1 to 64 characters, and neither / nor |`);
  }

  /** Removes the entries with this id that are not taken, and returns their number. */
  async remove(id: string): Promise<number> {
    this.#checkId(id);
    return this.removeAll((entry) => entry.id === id);
  }
}
