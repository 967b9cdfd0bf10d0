import type { LostEvent, Watch, WatchEvent, ZooKeeper } from "@vivarium/client";
import type { RemovedEvent } from "./results/result.ts";

type Event = WatchEvent | LostEvent | RemovedEvent;

/**
 * Tracks the watches that commands have set. As in zkCli, they share one listener, so a path that is watched twice
 * reports each event once.
 */
export class Watches {
  /** Whether events are shown: `printwatches`. */
  areShown = true;
  /** The number of events per path. */
  readonly counts = new Map<string, number>();
  /** The controllers that stop each `childWatch`, by path. */
  readonly childWatches = new Map<string, AbortController>();
  readonly #show: (event: Event) => void;
  readonly #persistent = new Map<string, Watch>();
  readonly #data = new Set<string>();
  readonly #children = new Set<string>();

  constructor(show: (event: Event) => void) {
    this.#show = show;
  }

  /** The listener for data watches. */
  readonly data = (event: WatchEvent | LostEvent): void => {
    this.#data.delete(event.path);
    this.#report(event);
  };

  /** The listener for child watches. */
  readonly children = (event: WatchEvent | LostEvent): void => {
    this.#children.delete(event.path);
    this.#report(event);
  };

  /** Returns the read options that set a data watch if `isWanted` is true. */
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
    this.#persistent.set(path, await zk.addWatch(path, { recursive, listener: (event) => this.#report(event) }));
  }

  /**
   * Removes watches and reports each removal as an event.
   *
   * @throws NoWatcherError if the path has no such watch
   */
  async remove(zk: ZooKeeper, path: string, kind: "data" | "children" | "any"): Promise<void> {
    await zk.removeWatches(path, kind);
    const removed: RemovedEvent["type"][] = [];
    if (kind !== "data" && this.#children.delete(path)) removed.push("childWatchRemoved");
    if (kind !== "children" && this.#data.delete(path)) removed.push("dataWatchRemoved");
    if (kind === "any" && this.#persistent.delete(path)) removed.push("persistentWatchRemoved");
    for (const type of removed) this.#report({ type, path, zxid: null });
  }

  #report(event: Event): void {
    this.counts.set(event.path, (this.counts.get(event.path) ?? 0) + 1);
    if (this.areShown && !(event.type === "lost" && event.reason === "closed")) this.#show(event);
  }
}
