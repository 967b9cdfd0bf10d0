import { AbortError, type ZooKeeper } from "@vivarium/client";
import { isCancellation, linkedAbortController, untilAborted } from "../core/abort.ts";
import { EvictedError } from "../core/errors.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import { Mutex } from "../locks/mutex.ts";
import { assignedItems } from "./assignment.ts";
import { Group } from "./group.ts";

/** Options for {@link SetPartitioner}. */
export interface SetPartitionerOptions {
  /** The name of this member, which must be unique. Default: a random name. */
  name?: string | undefined;
}

/**
 * Processes one item. `stop` is aborted when the item is reassigned, `lock` is lost, or `run` is aborted. A task that
 * returns earlier keeps the item until then.
 */
export type PartitionTask = (item: string, lock: LockHandle, stop: AbortSignal) => void | Promise<void>;

interface Task {
  readonly stop: AbortController;
  readonly done: Promise<void>;
}

/**
 * Distributes a set of items (such as shards or topics) among the live processes, so that each item has one worker at a
 * time. Similar to kazoo's `SetPartitioner`.
 *
 * Members may briefly disagree about the membership, so each item is also protected by a lock. A locked item does not
 * block the others, and a membership change interrupts only the items that move.
 *
 * ```text
 * <path>/members/<name>    one node per member
 * <path>/locks/<item>      one Mutex per item
 * ```
 *
 * @example
 * const partitioner = new SetPartitioner(zk, "/shards", ["a", "b", "c"]);
 * await partitioner.run((item, lock, stop) => {
 *   console.log("assigned", item, "with fencing token", lock.token);
 *   stop.addEventListener("abort", () => console.log("revoked", item));
 * });
 */
export class SetPartitioner {
  /** The path under which members and locks are stored. */
  readonly path: string;
  /** The name of this member. */
  readonly name: string;
  readonly #zk: ZooKeeper;
  readonly #items: readonly string[];
  readonly #held = new Set<string>();

  /** Sends no request. All members should pass the same items. */
  constructor(zk: ZooKeeper, path: string, items: Iterable<string>, { name }: SetPartitionerOptions = {}) {
    this.#zk = zk;
    this.path = path;
    this.#items = [...items];
    this.name = name ?? Buffer.from(zk.environment.random.bytes(8)).toString("hex");
  }

  /** The items that this member currently holds. */
  get held(): ReadonlySet<string> {
    return this.#held;
  }

  /**
   * Runs `work` for each item assigned to this member until `signal` is aborted. Resolves when all tasks have finished
   * and their locks are released.
   * @throws The error of `work`, unless it was caused by `stop`.
   * @throws SessionExpiredError if the session ends and is not renewed
   */
  async run(work: PartitionTask, { signal }: { signal?: AbortSignal | undefined } = {}): Promise<void> {
    const shutdown = linkedAbortController([signal]);
    const tasks = new Map<string, Task>();
    const group = new Group(this.#zk, `${this.path}/members`);
    let failure: { error: unknown } | undefined;
    const fail = (error: unknown): void => {
      if (!shutdown.signal.aborted) failure = { error };
      shutdown.abort(error);
    };
    const assignment = group.select(({ names }) => [...assignedItems(this.name, names, this.#items)]);
    const joined = group.join(this.name, "", { signal: shutdown.signal });
    try {
      await joined;
      for await (const assigned of assignment.values({ signal: shutdown.signal })) {
        for (const [item, { stop }] of tasks) if (!assigned.includes(item)) stop.abort();
        for (const item of assigned) {
          if (tasks.get(item)?.stop.signal.aborted === false) continue;
          const stop = new AbortController();
          const before = tasks.get(item)?.done;
          const done = Promise.resolve(before).then(() => this.#workOn(item, work, stop.signal));
          tasks.set(item, { stop, done: done.catch(fail) });
        }
      }
    } catch (error) {
      fail(error);
    } finally {
      shutdown.abort();
      for (const { stop } of tasks.values()) stop.abort();
      await Promise.all([...tasks.values()].map(({ done }) => done));
      const member = await joined.catch(() => undefined);
      await Promise.all([member?.close(), group.close()]);
    }
    if (failure !== undefined) throw failure.error;
  }

  async #workOn(item: string, work: PartitionTask, reassignedSignal: AbortSignal): Promise<void> {
    const mutex = new Mutex(this.#zk, `${this.path}/locks/${encodeURIComponent(item)}`, { holder: this.name });
    while (!reassignedSignal.aborted) {
      try {
        await mutex.run((lock) => this.#workWith(item, lock, work, reassignedSignal), { signal: reassignedSignal });
      } catch (error) {
        // If the waiting node was deleted, the item is still assigned to this member, so try again.
        if (!(error instanceof EvictedError || (reassignedSignal.aborted && error instanceof AbortError))) throw error;
      }
    }
  }

  async #workWith(item: string, lock: LockHandle, work: PartitionTask, reassignedSignal: AbortSignal): Promise<void> {
    const stop = linkedAbortController([lock.signal, reassignedSignal]);
    const { signal } = stop;
    this.#held.add(item);
    try {
      await work(item, lock, signal);
      await untilAborted(signal);
    } catch (error) {
      if (!isCancellation(error, signal, lock.path)) throw error;
    } finally {
      this.#held.delete(item);
      stop.abort();
    }
  }
}
