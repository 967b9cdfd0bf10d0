/**
 * Keeps watches from filling the heap. While they take more than `watchMemoryLimit`, the connection that has most is closed:
 * its client is told so, and loses no event, whereas a watch that was refused at a reconnect would be missing silently.
 */

import { broken } from "@vivarium/core/base";
import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import type { WatchTable } from "../tree/index.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { ClientListener } from "./client-listener.ts";
import { LooseEnds } from "./loose-ends.ts";

export interface WatchLimitOptions {
  readonly watches: WatchTable;
  readonly limitBytes: number;
  readonly listener: ClientListener;
  readonly clock: Clock;
  readonly log: LogThrottle;
}

export class WatchLimit {
  readonly #options: WatchLimitOptions;
  readonly #removals: LooseEnds;

  constructor(options: WatchLimitOptions) {
    this.#options = options;
    this.#removals = new LooseEnds({ clock: options.clock, budget: options.listener.budget });
  }

  /** The connection is over, and its watches go. */
  forget(connection: ClientConnection): void {
    const left = this.#options.watches.removeWatcher(connection);
    if (left !== undefined) this.#removals.push(left);
  }

  /**
   * Charges and limits watches after a read. No connection is closed while watches of a closed one are left.
   */
  enforce(asker: ClientConnection): void {
    // It can have been closed in the middle of its setWatches.
    if (asker.state === "closed") this.forget(asker);
    const { watches, limitBytes, listener } = this.#options;
    if (!watches.isEmpty || asker.memory.hasWatches) {
      asker.memory.updateWatches();
      // The watches of closed connections are no longer charged, so they must go at least as fast as new ones come.
      while (watches.heapBytes > listener.memoryBudget.limitBytes / 2 && this.#removals.step());
    }
    while (watches.heapBytes > limitBytes) {
      if (!this.#removals.step()) this.#dropLargest();
    }
  }

  #dropLargest(): void {
    const { watches, limitBytes, log } = this.#options;
    const largest = (watches.largestWatcher() ?? broken("watches have a watcher")) as ClientConnection;
    // It is of the term before.
    if (largest.state === "closed") return this.forget(largest);
    log.warn("closed the connection that has most watches, for they take too much memory", {
      client: largest.describe(),
      itsBytes: watches.heapBytesOf(largest),
      limitBytes,
      advice: "watch subtrees instead of single nodes, or raise watchMemoryLimit",
    });
    largest.close("too many watches");
  }
}
