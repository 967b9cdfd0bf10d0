import { AddWatchMode, parentOf, type Stat, WatcherType } from "@vivarium/core/protocol";
import type { CallerContext } from "./caller-context.ts";
import type { GapEvent, NodeEvent } from "./watch-event.ts";
import type { WatchPosition } from "./watch-position.ts";

/** A receiver of watch events. `deliver` must not throw. */
export interface Watcher {
  deliver(event: NodeEvent["type"], path: string, zxid: number | null): void;
  /** Called when the watch ends permanently. */
  lose(path: string, reason: "expired" | "authFailed" | "closed"): void;
}

/** A watcher that remains registered after an event. */
export interface PersistentWatcher extends Watcher {
  /** The path including the chroot. */
  readonly fullPath: string;
  readonly recursive: boolean;
  readonly position: WatchPosition;
  readonly closed: boolean;
  /** Reports that unknown events after `sinceZxid` may have been missed. */
  missed(sinceZxid: number, reason: GapEvent["reason"]): void;
  /**
   * Delivers the events after `sinceZxid` that the node's current Stat implies. There may have been others. `stat` is
   * null if the node does not exist.
   */
  reconcile(stat: Stat | null, sinceZxid: number): void;
  /** Records whether the node exists, unless an event has already shown that. */
  setExistence(exists: boolean): void;
}

/** Watchers, each with the async context of the read that set it. One listener may be passed to the reads of many callers. */
type Watchers<W> = Map<W, CallerContext | undefined>;
type Table<W> = Map<string, Watchers<W>>;

/** The lists of a setWatches request. */
export interface WatchLists {
  data: string[];
  exist: string[];
  child: string[];
  persistent: string[];
  recursive: string[];
}

/**
 * The session's watches by full path. It dispatches each event to the matching watchers.
 *
 * One-shot watches (data, exist, child) are removed by their first event, and persistent watches remain. The server
 * stores watches per connection, so `listWatches` returns all of them, to be set again after a reconnect.
 *
 * @see ZKWatchManager, DataTree.setWatches
 */
export class WatchRegistry {
  readonly #data: Table<Watcher> = new Map();
  readonly #exist: Table<Watcher> = new Map();
  readonly #child: Table<Watcher> = new Map();
  readonly #persistent: Table<PersistentWatcher> = new Map();
  readonly #recursive: Table<PersistentWatcher> = new Map();
  /** Persistent watches with an addWatch in flight. Their paths must not be removed from the server. */
  readonly #pending = new Set<PersistentWatcher>();

  /**
   * Registers a one-shot watcher. `kind` is "data" for getData or exists on an existing node, "exist" for exists on a
   * missing node, and "child" for getChildren.
   */
  addOneShot(kind: "data" | "exist" | "child", path: string, watcher: Watcher, context?: CallerContext): void {
    const table = kind === "data" ? this.#data : kind === "exist" ? this.#exist : this.#child;
    add(table, path, watcher, context);
  }

  /**
   * Removes a one-shot watcher, and returns the types of the server's watches on the path that are no longer needed. None
   * is returned while the path has a persistent watch, because servers before 3.9 would remove that too.
   */
  removeOneShot(path: string, watcher: Watcher): WatcherType[] {
    const hadDataWatch = remove(this.#data, path, watcher);
    const hadExistWatch = remove(this.#exist, path, watcher);
    const hadChildWatch = remove(this.#child, path, watcher);
    const unneeded: WatcherType[] = [];
    if (this.#persistent.has(path) || this.#recursive.has(path)) return unneeded;
    if ((hadDataWatch || hadExistWatch) && !this.#data.has(path) && !this.#exist.has(path)) {
      unneeded.push(WatcherType.Data);
    }
    if (hadChildWatch && !this.#child.has(path)) unneeded.push(WatcherType.Children);
    return unneeded;
  }

  addPending(watcher: PersistentWatcher): void {
    this.#pending.add(watcher);
  }

  /** Called when addWatch failed or was cancelled. */
  removePending(watcher: PersistentWatcher): void {
    this.#pending.delete(watcher);
  }

  addPersistent(watcher: PersistentWatcher): void {
    this.#pending.delete(watcher);
    add(watcher.recursive ? this.#recursive : this.#persistent, watcher.fullPath, watcher);
  }

  /**
   * Removes a persistent watcher. Returns true if it was the last watcher of its kind on the path, so that the server's
   * watch can be removed.
   */
  removePersistent(watcher: PersistentWatcher): boolean {
    const table = watcher.recursive ? this.#recursive : this.#persistent;
    if (!remove(table, watcher.fullPath, watcher) || table.has(watcher.fullPath)) return false;
    for (const { fullPath, recursive } of this.#pending) {
      if (fullPath === watcher.fullPath && recursive === watcher.recursive) return false;
    }
    return true;
  }

  /** Removes the watches on exactly this path. Only "any" includes persistent watches. */
  removeAll(path: string, kind: "data" | "children" | "any"): void {
    if (kind !== "children") {
      this.#data.delete(path);
      this.#exist.delete(path);
    }
    if (kind !== "data") this.#child.delete(path);
    if (kind !== "any") return;
    const persistent = [...watchersAt(this.#persistent, path), ...watchersAt(this.#recursive, path)];
    this.#persistent.delete(path);
    this.#recursive.delete(path);
    for (const watcher of persistent) watcher.lose(path, "closed");
  }

  /** True when any watch of any kind is set on exactly this path. */
  hasWatch(path: string): boolean {
    return (
      this.#data.has(path) ||
      this.#exist.has(path) ||
      this.#child.has(path) ||
      this.#persistent.has(path) ||
      this.#recursive.has(path)
    );
  }

  get size(): number {
    return sizeOf(this.#data) + sizeOf(this.#exist) + sizeOf(this.#child) + this.persistentWatchers().length;
  }

  /** Delivers a notification to each matching watcher once. Persistent watchers that are behind do not get it. */
  dispatch(type: NodeEvent["type"], path: string, zxid: number | null): void {
    const recipients: Watchers<Watcher> = new Map();
    if (type === "childrenChanged") {
      moveWatchers(this.#child, path, recipients);
    } else {
      moveWatchers(this.#data, path, recipients);
      moveWatchers(this.#exist, path, recipients);
      if (type === "deleted") moveWatchers(this.#child, path, recipients);
    }
    for (const [watcher, context] of recipients) runIn(context, () => watcher.deliver(type, path, zxid));
    for (const watcher of this.persistentWatchersOf(type, path)) {
      if (!watcher.position.isLive) continue;
      watcher.position.received(type, path, zxid);
      watcher.deliver(type, path, zxid);
    }
  }

  /** Returns the persistent watchers that an event matches: those on its path, and recursive ones on its ancestors. */
  persistentWatchersOf(type: NodeEvent["type"], path: string): PersistentWatcher[] {
    const watchers = [...watchersAt(this.#persistent, path)];
    if (type === "childrenChanged" || this.#recursive.size === 0) return watchers;
    for (const top of this.#possibleTopsOf(path)) {
      for (const watcher of watchersAt(this.#recursive, top)) watchers.push(watcher);
    }
    return watchers;
  }

  /** Returns the paths at or above `path` that may have a recursive watch, deepest first. */
  #possibleTopsOf(path: string): string[] {
    // Looking up every ancestor is quadratic in the length of the path, which any client of the server can choose.
    if (this.#recursive.size < path.length) {
      return [...this.#recursive.keys()].filter((top) => isAtOrBelow(path, top)).sort((a, b) => b.length - a.length);
    }
    const tops = [path];
    for (let top = path; top !== "/"; tops.push(top)) top = parentOf(top);
    return tops;
  }

  listWatches(): WatchLists {
    return {
      data: [...this.#data.keys()],
      exist: [...this.#exist.keys()],
      child: [...this.#child.keys()],
      persistent: [...this.#persistent.keys()],
      recursive: [...this.#recursive.keys()],
    };
  }

  persistentWatchers(): PersistentWatcher[] {
    return [...this.#persistent.values(), ...this.#recursive.values()].flatMap((watchers) => [...watchers.keys()]);
  }

  /** Notifies and removes all watchers when the client terminates. */
  lose(reason: "expired" | "authFailed" | "closed"): void {
    const paths = new Map<Watcher, [string, CallerContext | undefined]>();
    for (const table of [this.#data, this.#exist, this.#child, this.#persistent, this.#recursive]) {
      for (const [path, watchers] of table)
        for (const [watcher, context] of watchers) paths.set(watcher, [path, context]);
      table.clear();
    }
    for (const [watcher, [path, context]] of paths) runIn(context, () => watcher.lose(path, reason));
  }
}

export function addWatchMode(recursive: boolean): AddWatchMode {
  return recursive ? AddWatchMode.PERSISTENT_RECURSIVE : AddWatchMode.PERSISTENT;
}

function isAtOrBelow(path: string, top: string): boolean {
  return (top === "/" || path.length === top.length || path[top.length] === "/") && path.startsWith(top);
}

function runIn(context: CallerContext | undefined, work: () => void): void {
  if (context === undefined) work();
  else context.run(work);
}

function watchersAt<W>(table: Table<W>, path: string): Iterable<W> {
  return table.get(path)?.keys() ?? [];
}

function add<W>(table: Table<W>, path: string, watcher: W, context?: CallerContext): void {
  const watchers = table.get(path);
  if (watchers === undefined) table.set(path, new Map([[watcher, context]]));
  else watchers.set(watcher, context);
}

function remove<W>(table: Table<W>, path: string, watcher: W): boolean {
  const watchers = table.get(path);
  if (watchers === undefined || !watchers.delete(watcher)) return false;
  if (watchers.size === 0) table.delete(path);
  return true;
}

function moveWatchers(table: Table<Watcher>, path: string, recipients: Watchers<Watcher>): void {
  const watchers = table.get(path);
  if (watchers === undefined) return;
  for (const [watcher, context] of watchers) recipients.set(watcher, context);
  table.delete(path);
}

function sizeOf(table: Table<Watcher>): number {
  let size = 0;
  for (const watchers of table.values()) size += watchers.size;
  return size;
}
