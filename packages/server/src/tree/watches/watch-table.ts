import { AddWatchMode, EventType, WatcherType } from "@vivarium/core/protocol";
import { WorkMeter } from "../work-meter.ts";
import { type WatchEvent, type Watcher, WatchIndex, WatchMode } from "./watch-index.ts";

/**
 * The watches of one server. Watches belong to a connection: they are not replicated or logged, and are removed when
 * the connection closes.
 *
 * There are two tables. Data watches (getData, exists, and both persistent kinds) fire when a node is created, deleted
 * or changed. Child watches (getChildren, and persistent) fire when a child is created or deleted, or the node itself
 * is deleted. Recursive watches are only in the data table, so they never receive NodeChildrenChanged.
 *
 * Each watcher checks its read permission against the ACL in the event. A one-time watch is consumed even if that check
 * fails.
 *
 * @see WatchManager, DataTree
 */
export class WatchTable {
  readonly data: WatchIndex;
  readonly child: WatchIndex;
  /** Called with the number of watchers that an event triggered, once for each table that had any. */
  onWatched: ((type: EventType, watchers: number) => void) | undefined = undefined;

  readonly #work: WorkMeter;

  constructor(hashSeed = 0, work = new WorkMeter()) {
    this.#work = work;
    this.data = new WatchIndex(hashSeed, work);
    this.child = new WatchIndex(hashSeed, work);
  }

  /** The approximate heap usage of all watches. */
  get heapBytes(): number {
    return this.data.heapBytes + this.child.heapBytes;
  }

  /** The part of `heapBytes` that a further watcher of the same paths would not need again. */
  get sharedPathBytes(): number {
    return this.data.sharedPathBytes + this.child.sharedPathBytes;
  }

  heapBytesOf(watcher: Watcher): number {
    return this.data.heapBytesOf(watcher) + this.child.heapBytesOf(watcher);
  }

  /** Returns the watcher whose watches use the most memory. */
  largestWatcher(): Watcher | undefined {
    let largest: Watcher | undefined;
    for (const [watcher] of [...this.data.byWatcher(), ...this.child.byWatcher()]) {
      if (largest === undefined || this.heapBytesOf(watcher) > this.heapBytesOf(largest)) largest = watcher;
    }
    return largest;
  }

  /** True if there are no watches, in which case a write can skip building its event paths. */
  get isEmpty(): boolean {
    return this.data.size === 0 && this.child.size === 0;
  }

  get size(): number {
    return this.data.size + this.child.size;
  }

  /** The one-time watch of getData and exists. */
  addData(path: string, watcher: Watcher): void {
    this.data.add(path, watcher, WatchMode.STANDARD);
  }

  /** The one-time watch of getChildren. */
  addChild(path: string, watcher: Watcher): void {
    this.child.add(path, watcher, WatchMode.STANDARD);
  }

  /** The persistent watches of addWatch. */
  addPersistent(path: string, watcher: Watcher, mode: AddWatchMode): void {
    if (mode === AddWatchMode.PERSISTENT_RECURSIVE) {
      this.data.add(path, watcher, WatchMode.RECURSIVE);
    } else {
      this.data.add(path, watcher, WatchMode.PERSISTENT);
      this.child.add(path, watcher, WatchMode.PERSISTENT);
    }
  }

  /** Whether this watcher has a watch of that type on the path. */
  has(path: string, watcher: Watcher, type: WatcherType): boolean {
    const [data, child] = MODES_BY_TYPE[type];
    return this.data.has(path, watcher, data) || this.child.has(path, watcher, child);
  }

  /** Removes matching watches without an event. Returns false if there were none. */
  remove(path: string, watcher: Watcher, type: WatcherType): boolean {
    const [data, child] = MODES_BY_TYPE[type];
    const fromData = this.data.remove(path, watcher, data);
    const fromChild = this.child.remove(path, watcher, child);
    return fromData || fromChild;
  }

  /**
   * Removes a watcher whose connection has closed. If it has too many watches for one event-loop turn, returns an
   * iterator that the caller must run to completion. Until then the watcher can still receive events.
   */
  removeWatcher(watcher: Watcher): Iterator<void> | undefined {
    const removal = this.#removal(watcher);
    return removal.next().done ? undefined : removal;
  }

  *#removal(watcher: Watcher): Generator<void, void, void> {
    yield* this.data.removal(watcher);
    yield* this.child.removal(watcher);
  }

  /**
   * Notifies the watchers of one change to the node at `path`, and returns their number. `aclId` is the node's ACL, or
   * its last ACL if it was deleted.
   */
  trigger(path: string, type: EventType, zxid: number, aclId: number): number {
    if (this.isEmpty) return 0;
    const name = clientPath(path);
    const triggered = type === EventType.NodeChildrenChanged ? this.child.take(name) : this.data.take(name);
    this.#count(type, triggered);
    if (type === EventType.NodeDeleted) {
      const childWatchers = this.child.take(name);
      this.#count(type, childWatchers);
      addMissing(triggered, childWatchers);
    }
    if (triggered.length === 0) return 0;
    const event: WatchEvent = { type, path: name, zxid, aclId };
    for (const watcher of triggered) {
      this.#work.addText(name.length);
      watcher.process(event);
    }
    return triggered.length;
  }

  #count(type: EventType, { length }: readonly Watcher[]): void {
    if (length > 0) this.onWatched?.(type, length);
  }
}

/** Converts the root's internal path "" to "/". A watch on "" therefore never fires, as in Apache. */
function clientPath(path: string): string {
  return path === "" ? "/" : path;
}

/**
 * Appends the child watchers that are not yet in `watchers`. A deletion triggers both tables, but a watcher that is in
 * both is notified once.
 */
function addMissing(watchers: Watcher[], childWatchers: readonly Watcher[]): void {
  if (childWatchers.length === 0) return;
  const seen = new Set(watchers);
  for (const watcher of childWatchers) if (!seen.has(watcher)) watchers.push(watcher);
}

const NONE = 0 as WatchMode;
const MODES_BY_TYPE: Record<WatcherType, readonly [data: WatchMode, child: WatchMode]> = {
  [WatcherType.Children]: [NONE, WatchMode.STANDARD],
  [WatcherType.Data]: [WatchMode.STANDARD, NONE],
  [WatcherType.Any]: [WatchMode.ANY, WatchMode.ANY],
  [WatcherType.Persistent]: [WatchMode.PERSISTENT, WatchMode.PERSISTENT],
  [WatcherType.PersistentRecursive]: [WatchMode.RECURSIVE, NONE],
};
