/**
 * One table of watches: which watchers wait on which path, and how. Both ways round, so that a change finds the
 * watchers of a path and a closing connection finds its paths without a search.
 *
 * Invariants: a watcher is listed under a path exactly when its modes there are not zero; a path without watchers is
 * not listed. A path with one watcher, by far the most common, needs no set of its own: a million watches stay small.
 */
import { invariant } from "@vivarium/core/base";
import { heapOfPath, heapOfSubtree } from "./heap-size.ts";
import { PathMap } from "./path-map.ts";
import { SubtreeMap } from "./subtree-map.ts";

/** Someone who waits for events: the server's end of one connection. */
export interface Watcher {
  readonly id: number;
  process(event: WatchEvent): void;
}

export interface WatchEvent {
  /** One of EventType. */
  readonly type: number;
  readonly path: string;
  /** The transaction that fired it; -1 for events made up when a client re-arms its watches. */
  readonly zxid: number;
  /** The ACL that says who may hear of it; OPEN_ACL_ID when everyone may. */
  readonly aclId: number;
  /** The serialised event, kept here by the first watcher that needs it: the same bytes go to everyone. */
  packet?: Uint8Array;
}

/** How a watcher waits. Modes coexist on one path; an event takes away only STANDARD. */
export const WatchMode = { STANDARD: 1, PERSISTENT: 2, RECURSIVE: 4, ANY: 7 } as const;
export type WatchMode = (typeof WatchMode)[keyof typeof WatchMode];

/** A thousand watches, or fewer with long paths. */
const REMOVED_AT_A_TIME_BYTES = 1024 * heapOfPath(16);

/** The modes in which one watcher waits, by path. */
class Watched extends PathMap<number> {
  heapBytes = 0;
}

export class WatchIndex {
  readonly #hashSeed: number;
  readonly #watchers: PathMap<Watcher | Set<Watcher>>;
  readonly #modes = new Map<Watcher, Watched>();
  /** The recursive ones once more. */
  readonly #recursive: SubtreeMap<Set<Watcher>>;
  #watches = 0;
  #heapBytes = 0;

  constructor(hashSeed = 0) {
    this.#hashSeed = hashSeed;
    this.#watchers = new PathMap(hashSeed);
    this.#recursive = new SubtreeMap(hashSeed);
  }

  get heapBytes(): number {
    return this.#heapBytes;
  }

  heapBytesOf(watcher: Watcher): number {
    return this.#modes.get(watcher)?.heapBytes ?? 0;
  }

  /** Number of watches, counting a path and watcher once whatever the modes. */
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
    paths.set(path, after);
    if (mode & WatchMode.RECURSIVE) this.#listRecursive(path, watcher);
    if (before !== 0) return;
    this.#watches++;
    this.#charge(paths, heapOfPath(path.length));
    this.#list(path, watcher);
  }

  has(path: string, watcher: Watcher, mode: WatchMode): boolean {
    return ((this.#modes.get(watcher)?.get(path) ?? 0) & mode) !== 0;
  }

  /** Takes the modes away; false when the watcher had none of them. */
  remove(path: string, watcher: Watcher, mode: WatchMode): boolean {
    const paths = this.#modes.get(watcher);
    const before = paths?.get(path) ?? 0;
    if (paths === undefined || (before & mode) === 0) return false;
    if (before & mode & WatchMode.RECURSIVE) this.#unlistRecursive(path, watcher);
    const after = before & ~mode;
    if (after !== 0) {
      paths.set(path, after);
    } else {
      this.#forget(paths, path);
      this.#unlist(path, watcher);
    }
    return true;
  }

  /** Takes away all that a watcher has, a thousand watches at each step; what is left in between is as it was. */
  *removal(watcher: Watcher): Generator<void, void, void> {
    let removedBytes = 0;
    for (const path of this.#modes.get(watcher)?.keys() ?? []) {
      this.remove(path, watcher, WatchMode.ANY);
      removedBytes += heapOfPath(path.length);
      if (removedBytes < REMOVED_AT_A_TIME_BYTES) continue;
      removedBytes = 0;
      yield;
    }
    // What was added meanwhile is left to the next removal.
    if (this.#modes.get(watcher)?.size === 0) this.#modes.delete(watcher);
  }

  /**
   * Takes out, each once, the watchers that an event on `path` concerns: all on the path itself, whose standard
   * watches are thereby used up, and the recursive ones above it.
   */
  take(path: string): Watcher[] {
    const taken: Watcher[] = [];
    this.#takeAt(path, taken);
    if (this.#recursive.isEmpty) return taken;
    const seen = new Set(taken);
    for (const { top, value: watchers } of this.#recursive.candidates(path)) {
      for (const watcher of watchers) if (!seen.has(watcher) && path.startsWith(top)) seen.add(watcher);
    }
    return seen.size === taken.length ? taken : [...seen];
  }

  #takeAt(path: string, taken: Watcher[]): void {
    const watchers = this.#watchers.get(path);
    if (watchers === undefined) return;
    if (!(watchers instanceof Set)) {
      taken.push(watchers);
      this.remove(path, watchers, WatchMode.STANDARD);
      return;
    }
    // Nearly always they all go, so the set goes as a whole and not one by one.
    const staying: Watcher[] = [];
    for (const watcher of watchers) {
      taken.push(watcher);
      if (!this.#useUp(path, watcher)) staying.push(watcher);
    }
    if (staying.length === watchers.size) return;
    this.#watchers.delete(path);
    for (const watcher of staying) this.#list(path, watcher);
  }

  /** Takes the standard watch away, and leaves it to the caller to unlist the watcher: true if it has no other here. */
  #useUp(path: string, watcher: Watcher): boolean {
    const paths = this.#pathsOf(watcher);
    const before = paths.get(path) ?? 0;
    const after = before & ~WatchMode.STANDARD;
    if (after !== 0) {
      if (after !== before) paths.set(path, after);
      return false;
    }
    this.#forget(paths, path);
    return true;
  }

  #forget(paths: Watched, path: string): void {
    paths.delete(path);
    this.#watches--;
    this.#charge(paths, -heapOfPath(path.length));
  }

  #charge(paths: Watched, bytes: number): void {
    paths.heapBytes += bytes;
    this.#heapBytes += bytes;
  }

  watchersOf(path: string): Iterable<Watcher> {
    const watchers = this.#watchers.get(path);
    if (watchers === undefined) return NOBODY;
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

  #pathsOf(watcher: Watcher): Watched {
    let paths = this.#modes.get(watcher);
    if (paths === undefined) {
      paths = new Watched(this.#hashSeed);
      this.#modes.set(watcher, paths);
    }
    return paths;
  }

  #listRecursive(path: string, watcher: Watcher): void {
    const others = this.#recursive.get(path);
    if (others === undefined) this.#recursive.set(path, new Set([watcher]));
    else others.add(watcher);
    this.#charge(this.#pathsOf(watcher), heapOfSubtree(path));
  }

  #unlistRecursive(path: string, watcher: Watcher): void {
    const others = this.#recursive.get(path);
    if (others?.delete(watcher) && others.size === 0) this.#recursive.delete(path);
    this.#charge(this.#pathsOf(watcher), -heapOfSubtree(path));
  }

  #list(path: string, watcher: Watcher): void {
    const others = this.#watchers.get(path);
    if (others === undefined) this.#watchers.set(path, watcher);
    else if (others instanceof Set) others.add(watcher);
    else this.#watchers.set(path, new Set([others, watcher]));
  }

  #unlist(path: string, watcher: Watcher): void {
    const others = this.#watchers.get(path);
    const isListed = others instanceof Set ? others.delete(watcher) : others === watcher;
    invariant(isListed, "who watches a path is listed under it");
    if (!(others instanceof Set) || others.size === 0) this.#watchers.delete(path);
  }
}

const NOBODY: readonly Watcher[] = [];
