import { Fifo, unreachable } from "@vivarium/core/base";
import type { LogThrottle } from "@vivarium/core/runtime";
import type { Task } from "../scheduler/index.ts";
import type { WatchTable } from "../tree/index.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { ClientListener } from "./client-listener.ts";

/** The fraction of the Node.js heap that watches may take. A watch takes about 200 bytes, or 80 if its path has others. */
export const WATCH_HEAP_SHARE = 0.4;

export interface WatchLimitOptions {
  readonly watches: WatchTable;
  readonly limitBytes: number;
  readonly listener: ClientListener;
  readonly log: LogThrottle;
}

/**
 * Keeps watches from filling the heap. While they exceed their share of it, the connection with the most watches is
 * closed. A client notices a closed connection, whereas a watch refused during a reconnect would lose events silently.
 */
export class WatchLimit {
  readonly #options: WatchLimitOptions;
  /** The unfinished removals of closed connections' watches. Removing a million watches takes many turns. */
  readonly #removals = new Fifo<Iterator<void>>();
  readonly #removalTask: Task;

  constructor(options: WatchLimitOptions) {
    this.#options = options;
    this.#removalTask = options.listener.scheduler.task(() => this.#removeSome());
  }

  /** Removes the watches of a closed connection. */
  forget(connection: ClientConnection): void {
    const remainingWork = this.#options.watches.removeWatcher(connection);
    if (remainingWork === undefined) return;
    this.#removals.push(remainingWork);
    this.#removalTask.schedule();
  }

  /** Runs one step of the oldest removal. Returns false if there is none. */
  #removeSome(): boolean {
    const removal = this.#removals.peek();
    if (removal?.next().done) this.#removals.shift();
    return removal !== undefined;
  }

  /**
   * After a read, counts the connection's watches against the memory budget and enforces the limit. The
   * watches of closed connections are removed before any other connection is closed.
   */
  enforce(connection: ClientConnection): void {
    // The connection may have been closed in the middle of its setWatches request.
    if (connection.state === "closed") this.forget(connection);
    const { watches, limitBytes, listener } = this.#options;
    if (!watches.isEmpty || connection.memory.hasWatches) {
      connection.memory.updateWatches();
      // The watches of closed connections use memory but no longer count against the budget, so they must be removed
      // at least as fast as new ones are added.
      while (watches.heapBytes > listener.memoryBudget.limitBytes / 2 && this.#removeSome());
    }
    while (watches.heapBytes > limitBytes) {
      if (!this.#removeSome()) this.#dropLargest();
    }
  }

  #dropLargest(): void {
    const { watches, limitBytes, log } = this.#options;
    const largest = (watches.largestWatcher() ??
      unreachable("a non-empty watch table has a watcher")) as ClientConnection;
    // The connection was closed when this server last changed its role, so only its watches remain to be removed.
    if (largest.state === "closed") return this.forget(largest);
    log.warn("closed the connection with the most watches because watches exceed their share of the heap", {
      client: largest.describe(),
      watchBytes: watches.heapBytesOf(largest),
      limitBytes,
      advice: "watch subtrees instead of single nodes, or raise --max-old-space-size in NODE_OPTIONS",
    });
    largest.close("too many watches");
  }
}
