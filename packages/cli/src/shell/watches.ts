/**
 * The watches that were set by commands. ZooKeeper's shell has one listener for all of them: a path that is watched twice
 * tells once, and so it does here.
 */
import type { LostEvent, Watch, WatchEvent, ZooKeeper } from "@vivarium/client";
import type { RemovedEvent } from "./results/result.ts";

type Event = WatchEvent | LostEvent | RemovedEvent;

export class Watches {
  /** Whether events are shown: `printwatches`. */
  areShown = true;
  /** How many events each path had. */
  readonly counts = new Map<string, number>();
  /** Those of `child_watch`, by path: what ends each. */
  readonly families = new Map<string, AbortController>();
  readonly #show: (event: Event) => void;
  readonly #persistent = new Map<string, Watch>();
  readonly #data = new Set<string>();
  readonly #children = new Set<string>();

  constructor(show: (event: Event) => void) {
    this.#show = show;
  }

  /** The listener for a read that watches its node. */
  readonly data = (event: WatchEvent | LostEvent): void => {
    this.#data.delete(event.path);
    this.#tell(event);
  };

  /** The listener for a read that watches a node's children. */
  readonly children = (event: WatchEvent | LostEvent): void => {
    this.#children.delete(event.path);
    this.#tell(event);
  };

  /** Options of a read: with the listener when it is to watch. */
  forData(path: string, isWanted: boolean): { watch?: (event: WatchEvent | LostEvent) => void } {
    if (!isWanted) return {};
    this.#data.add(path);
    return { watch: this.data };
  }

  forChildren(path: string, isWanted: boolean): { watch?: (event: WatchEvent | LostEvent) => void } {
    if (!isWanted) return {};
    this.#children.add(path);
    return { watch: this.children };
  }

  async add(zk: ZooKeeper, path: string, recursive: boolean): Promise<void> {
    await this.#persistent.get(path)?.close();
    this.#persistent.set(path, await zk.addWatch(path, { recursive, listener: (event) => this.#tell(event) }));
  }

  /** @throws NoWatcherError */
  async remove(zk: ZooKeeper, path: string, kind: "data" | "children" | "any"): Promise<void> {
    await zk.removeWatches(path, kind);
    const removed: RemovedEvent["type"][] = [];
    if (kind !== "data" && this.#children.delete(path)) removed.push("childWatchRemoved");
    if (kind !== "children" && this.#data.delete(path)) removed.push("dataWatchRemoved");
    if (kind === "any" && this.#persistent.delete(path)) removed.push("persistentWatchRemoved");
    for (const type of removed) this.#tell({ type, path, zxid: null });
  }

  #tell(event: Event): void {
    this.counts.set(event.path, (this.counts.get(event.path) ?? 0) + 1);
    if (this.areShown && !(event.type === "lost" && event.reason === "closed")) this.#show(event);
  }
}
