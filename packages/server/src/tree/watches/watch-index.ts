import { invariant } from "@vivarium/core/base";
import { heapOfPath, heapOfSharedPath, heapOfSubtree, SHARED_WATCH_BYTES } from "../heap-size.ts";
import { PathMap } from "../maps/path-map.ts";
import { SubtreeMap } from "../maps/subtree-map.ts";
import { WorkMeter } from "../work-meter.ts";

/** A receiver of watch events, normally a client connection. */
export interface Watcher {
  readonly id: number;
  process(event: WatchEvent): void;
  /** Called when another watcher has caused `heapBytesOf` this one to grow, in the middle of a request. */
  onCharged?(): void;
}

export interface WatchEvent {
  /** One of EventType. */
  readonly type: number;
  readonly path: string;
  /** The transaction that triggered it; -1 for events replayed when a client restores its watches. */
  readonly zxid: number;
  /** The ACL that a watcher must satisfy to receive the event; OPEN_ACL_ID if it is unrestricted. */
  readonly aclId: number;
  /** The serialized event, cached by the first watcher that needs it and shared with all others. */
  packet?: Uint8Array;
}

/** Bit flags for the kind of watch. Modes can coexist on one path, and an event removes only STANDARD. */
export const WatchMode = { STANDARD: 1, PERSISTENT: 2, RECURSIVE: 4, ANY: 7 } as const;
export type WatchMode = (typeof WatchMode)[keyof typeof WatchMode];

/** The size of one removal batch: about a thousand watches, or fewer if their paths are long. */
const REMOVED_AT_A_TIME_BYTES = 1024 * heapOfPath(16);

/** One watcher's modes, by path. */
class WatchedPaths extends PathMap<number> {
  heapBytes = 0;
}

/** The watchers of a path that has had more than one. */
class SharedPath extends Set<Watcher> {
  /** The only copy of the path. */
  readonly path: string;
  /** The watcher that is charged for the path and this set. */
  payer: Watcher;

  constructor(path: string, payer: Watcher) {
    super();
    this.path = path;
    this.payer = payer;
  }
}

/** The watchers that have a recursive watch on one path. */
class RecursiveWatchers extends Set<Watcher> {
  /** Those that have none on an ancestor. It is valid while `version` is that of the index. */
  outermost: Set<Watcher> | null = null;
  version = -1;
}

/**
 * One table of watches, indexed both by path and by watcher. A change finds the watchers of a path, and a closing
 * connection finds its paths, without a scan.
 *
 * Invariants: a watcher is listed under a path exactly when it has at least one mode there, and a path without watchers
 * is not listed. A path with a single watcher (by far the most common case) has no Set, which saves memory.
 */
export class WatchIndex {
  readonly #hashSeed: number;
  readonly #watchers: PathMap<Watcher | SharedPath>;
  readonly #modes = new Map<Watcher, WatchedPaths>();
  /** A second index of the recursive watches. */
  readonly #recursive: SubtreeMap<RecursiveWatchers>;
  /** Counts the changes to `#recursive`. */
  #recursiveVersion = 0;
  readonly #work: WorkMeter;
  #watches = 0;
  #heapBytes = 0;
  #sharedPathBytes = 0;
  /** The state of the linear congruential generator that picks payers. */
  #payerSeed: number;

  constructor(hashSeed = 0, work = new WorkMeter()) {
    this.#work = work;
    this.#hashSeed = hashSeed;
    this.#payerSeed = hashSeed;
    this.#watchers = new PathMap(hashSeed);
    this.#recursive = new SubtreeMap(hashSeed);
  }

  get heapBytes(): number {
    return this.#heapBytes;
  }

  /** The part of `heapBytes` that is taken by the paths that have had several watchers, without their watches. */
  get sharedPathBytes(): number {
    return this.#sharedPathBytes;
  }

  heapBytesOf(watcher: Watcher): number {
    return this.#modes.get(watcher)?.heapBytes ?? 0;
  }

  /** The number of watches, counting each pair of path and watcher once regardless of its modes. */
  get size(): number {
    return this.#watches;
  }

  get pathCount(): number {
    return this.#watchers.size;
  }

  get watcherCount(): number {
    let count = 0;
    for (const paths of this.#modes.values()) if (paths.size > 0) count++;
    return count;
  }

  add(path: string, watcher: Watcher, mode: WatchMode): void {
    const paths = this.#pathsOf(watcher);
    const before = paths.get(path) ?? 0;
    const after = before | mode;
    if (after === before) return;
    const key = before === 0 ? this.#list(path, watcher, paths) : path;
    paths.set(key, after);
    if (mode & WatchMode.RECURSIVE) this.#listRecursive(key, watcher);
  }

  has(path: string, watcher: Watcher, mode: WatchMode): boolean {
    return ((this.#modes.get(watcher)?.get(path) ?? 0) & mode) !== 0;
  }

  /** Removes the given modes. Returns false if the watcher had none of them. */
  remove(path: string, watcher: Watcher, mode: WatchMode): boolean {
    const paths = this.#modes.get(watcher);
    const before = paths?.get(path) ?? 0;
    if (paths === undefined || (before & mode) === 0) return false;
    if (before & mode & WatchMode.RECURSIVE) this.#unlistRecursive(path, watcher);
    const after = before & ~mode;
    if (after !== 0) {
      paths.set(path, after);
    } else {
      this.#unlist(path, watcher, paths);
    }
    return true;
  }

  /** Removes all watches of a watcher, yielding after each batch. The remaining watches stay active between batches. */
  *removal(watcher: Watcher): Generator<void, void, void> {
    let removedBytes = 0;
    for (const path of this.#modes.get(watcher)?.keys() ?? []) {
      this.remove(path, watcher, WatchMode.ANY);
      removedBytes += heapOfPath(path.length);
      if (removedBytes < REMOVED_AT_A_TIME_BYTES) continue;
      removedBytes = 0;
      yield;
    }
    // Watches added in the meantime are left to the next removal.
    if (this.#modes.get(watcher)?.size === 0) this.#modes.delete(watcher);
  }

  /**
   * Returns the distinct watchers for an event on `path`: those on the path itself, whose standard watches are
   * consumed, and the recursive watchers on its ancestors.
   */
  take(path: string): Watcher[] {
    const triggered: Watcher[] = [];
    this.#takeAt(path, triggered);
    if (this.#recursive.isEmpty) return triggered;
    const watchers = this.#recursiveWatchersOf(path);
    if (watchers.size === 0) return triggered;
    for (const watcher of triggered) watchers.add(watcher);
    return [...watchers];
  }

  /**
   * Visits each watcher only at its outermost watch. Clients that watch every ancestor of a deep node would otherwise make
   * each event cost the depth times their number.
   */
  #recursiveWatchersOf(path: string): Set<Watcher> {
    const found = new Set<Watcher>();
    for (const { top, value: watchers } of this.#recursive.candidates(path).reverse()) {
      const isCurrent = watchers.version === this.#recursiveVersion;
      if ((isCurrent && watchers.outermost === null) || !path.startsWith(top)) continue;
      if (!isCurrent) {
        this.#work.add(watchers.size);
        watchers.outermost = without(watchers, found);
        watchers.version = this.#recursiveVersion;
      }
      if (watchers.outermost !== null) for (const watcher of watchers.outermost) found.add(watcher);
    }
    return found;
  }

  #takeAt(path: string, triggered: Watcher[]): void {
    const watchers = this.#watchers.get(path);
    if (watchers === undefined) return;
    if (!(watchers instanceof SharedPath)) {
      triggered.push(watchers);
      this.remove(path, watchers, WatchMode.STANDARD);
      return;
    }
    // Usually every watch is consumed, so drop the whole set instead of deleting from it one by one.
    const remainingWatchers: Watcher[] = [];
    for (const watcher of watchers) {
      this.#work.addText(path.length);
      triggered.push(watcher);
      if (!this.#consume(path, watcher)) remainingWatchers.push(watcher);
    }
    if (remainingWatchers.length === watchers.size) return;
    watchers.clear();
    for (const watcher of remainingWatchers) watchers.add(watcher);
    this.#replacePayer(watchers);
  }

  /**
   * Consumes the standard watch. Returns true if the watcher has no other mode on the path; the caller must then unlist
   * it.
   */
  #consume(path: string, watcher: Watcher): boolean {
    const paths = this.#pathsOf(watcher);
    const before = paths.get(path) ?? 0;
    const after = before & ~WatchMode.STANDARD;
    if (after !== 0) {
      if (after !== before) paths.set(path, after);
      return false;
    }
    this.#forget(paths, path, SHARED_WATCH_BYTES);
    return true;
  }

  #forget(paths: WatchedPaths, path: string, chargedBytes: number): void {
    paths.delete(path);
    this.#watches--;
    this.#charge(paths, -chargedBytes);
  }

  #charge(paths: WatchedPaths, bytes: number): void {
    paths.heapBytes += bytes;
    this.#heapBytes += bytes;
  }

  watchersOf(path: string): Iterable<Watcher> {
    const watchers = this.#watchers.get(path);
    if (watchers === undefined) return NO_WATCHERS;
    return watchers instanceof Set ? watchers : [watchers];
  }

  /** Every watched path with its watchers. */
  *byPath(): Iterable<[path: string, watchers: Iterable<Watcher>]> {
    for (const path of this.#watchers.keys()) yield [path, this.watchersOf(path)];
  }

  /** Every watcher with its paths. */
  *byWatcher(): Iterable<[watcher: Watcher, paths: Iterable<string>]> {
    for (const [watcher, paths] of this.#modes) if (paths.size > 0) yield [watcher, paths.keys()];
  }

  #pathsOf(watcher: Watcher): WatchedPaths {
    let paths = this.#modes.get(watcher);
    if (paths === undefined) {
      paths = new WatchedPaths(this.#hashSeed);
      this.#modes.set(watcher, paths);
    }
    return paths;
  }

  #listRecursive(path: string, watcher: Watcher): void {
    const others = this.#recursive.get(path);
    if (others === undefined) this.#recursive.set(path, new RecursiveWatchers([watcher]));
    else others.add(watcher);
    this.#recursiveVersion++;
    this.#charge(this.#pathsOf(watcher), heapOfSubtree(path));
  }

  #unlistRecursive(path: string, watcher: Watcher): void {
    const others = this.#recursive.get(path);
    if (others?.delete(watcher) && others.size === 0) this.#recursive.delete(path);
    // The copy would keep a closed connection in memory.
    if (others !== undefined) others.outermost = null;
    this.#recursiveVersion++;
    this.#charge(this.#pathsOf(watcher), -heapOfSubtree(path));
  }

  /** Returns the copy of the path that its watchers use. */
  #list(path: string, watcher: Watcher, paths: WatchedPaths): string {
    const others = this.#watchers.get(path);
    this.#watches++;
    if (others === undefined) {
      this.#watchers.set(path, watcher);
      this.#charge(paths, heapOfPath(path.length));
      return path;
    }
    const shared = others instanceof SharedPath ? others : this.#share(path, others);
    shared.add(watcher);
    this.#charge(paths, SHARED_WATCH_BYTES);
    return shared.path;
  }

  /** A map does not reveal the copy of the path that the first watcher uses, so the new copy replaces it. */
  #share(path: string, first: Watcher): SharedPath {
    const shared = new SharedPath(path, first).add(first);
    const paths = this.#pathsOf(first);
    paths.replaceKey(path);
    this.#watchers.replaceKey(path);
    this.#watchers.set(path, shared);
    this.#charge(paths, heapOfSharedPath(path.length) + SHARED_WATCH_BYTES - heapOfPath(path.length));
    this.#sharedPathBytes += heapOfSharedPath(path.length);
    first.onCharged?.();
    return shared;
  }

  #unlist(path: string, watcher: Watcher, paths: WatchedPaths): void {
    const others = this.#watchers.get(path);
    const isShared = others instanceof SharedPath;
    invariant(isShared ? others.delete(watcher) : others === watcher, "a watcher of a path is listed under that path");
    this.#forget(paths, path, isShared ? SHARED_WATCH_BYTES : heapOfPath(path.length));
    if (isShared) this.#replacePayer(others);
    else this.#watchers.delete(path);
  }

  /** If the payer has left, charges the path to another watcher, or removes it if there is none. */
  #replacePayer(shared: SharedPath): void {
    if (shared.has(shared.payer)) return;
    const bytes = heapOfSharedPath(shared.path.length);
    this.#charge(this.#pathsOf(shared.payer), -bytes);
    const next = this.#randomWatcherOf(shared);
    if (next === undefined) {
      this.#sharedPathBytes -= bytes;
      this.#watchers.delete(shared.path);
      return;
    }
    shared.payer = next;
    this.#charge(this.#pathsOf(next), bytes);
    next.onCharged?.();
  }

  /**
   * Finding any watcher can take a scan, because a Set skips its deleted entries one by one. A random one is unlikely to
   * leave next, so a removal takes constant time on average, in whichever order the watchers leave.
   */
  #randomWatcherOf(shared: SharedPath): Watcher | undefined {
    this.#payerSeed = (Math.imul(this.#payerSeed, 1_664_525) + 1_013_904_223) >>> 0;
    let skipCount = Math.floor((this.#payerSeed / 2 ** 32) * shared.size);
    for (const watcher of shared) if (skipCount-- === 0) return watcher;
    return undefined;
  }
}

/** Returns the watchers that are not in `others`, or null if there are none. It copies only if it must. */
function without(watchers: Set<Watcher>, others: ReadonlySet<Watcher>): Set<Watcher> | null {
  if (others.size === 0) return watchers;
  const rest = [...watchers].filter((watcher) => !others.has(watcher));
  if (rest.length === 0) return null;
  return rest.length === watchers.size ? watchers : new Set(rest);
}

const NO_WATCHERS: readonly Watcher[] = [];
