import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ZooKeeperServer } from "./zookeeper-server.ts";

/** The interval between batches of deletions, which are sized to stay under containerMaxPerMinute. */
const REAP_SLICE_MS = 100;
const MINUTE_MS = 60_000;

/** The parts of the server that the reaper uses. */
type ReaperHost = Pick<ZooKeeperServer, "clock" | "config" | "deleteContainer" | "logger" | "stats" | "tree">;

/**
 * Deletes empty containers and expired TTL nodes. It runs only on a leader or standalone server; other members receive
 * the deletions as transactions.
 * @see ContainerManager
 */
export class ContainerReaper {
  readonly #server: ReaperHost;
  readonly #clock: Clock;
  #timer: Timer | null = null;

  constructor(server: ReaperHost) {
    this.#server = server;
    this.#clock = server.clock;
  }

  start(): void {
    this.#reapLater();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #after(delayMs: number, action: () => void): void {
    this.#timer = this.#clock.setTimer(delayMs, action);
  }

  #reapLater(): void {
    this.#after(this.#server.config.containerCheckIntervalMs, () => this.#check());
  }

  #check(): void {
    const { tree, config } = this.#server;
    const maxNeverUsedMs = config.containerMaxNeverUsedIntervalMs;
    this.#reap(tree.reapCandidates(this.#clock.wallMs(), { maxNeverUsedMs }));
  }

  #reap(candidates: string[]): void {
    if (candidates.length === 0) return this.#reapLater();
    const perSlice = Math.max(1, Math.floor((this.#server.config.containerMaxPerMinute * REAP_SLICE_MS) / MINUTE_MS));
    for (const path of candidates.slice(0, perSlice)) {
      this.#server.logger.debug("deleting a container or TTL node", { path });
      this.#server.stats.containersDeleted++;
      this.#server.deleteContainer(path);
    }
    this.#after(REAP_SLICE_MS, () => this.#reap(candidates.slice(perSlice)));
  }
}
