/**
 * Reads a znode's children in order of name. Servers list them in another order, so this scans the whole list a page at
 * a time and keeps only a window of it. Neither the memory nor the length of one event-loop turn grows with the list.
 */
import type { ZooKeeper } from "@vivarium/client";
import type { Timer } from "@vivarium/core/runtime";

/** Consecutive children of one znode, sorted by name. */
export interface NameWindow {
  readonly names: readonly string[];
  /** Whether no child follows the window. */
  readonly isLast: boolean;
  /** The number of all children of the znode. */
  readonly numChildren: number;
}

export interface WindowRequest {
  /** The window starts with the first name that is not less than this. */
  readonly from: string;
  /** The number of names that the caller needs. The window has fewer only at the end, or if the names are very long. */
  readonly count: number;
  /** Charges the window to the request while it is being read, and releases it again. Throws to abort the read. */
  readonly reserveMemory: (bytes: number) => void;
}

/** The estimated memory of one name besides its characters: the string's header and its slot in an array. */
export const NAME_OVERHEAD_BYTES = 24;

export function bytesOfNames(names: readonly string[]): number {
  return names.reduce((sum, name) => sum + NAME_OVERHEAD_BYTES + name.length, 0);
}

/** The window of a znode with at least this many children is cached for the next request. */
export const LARGE_LIST_SIZE = 5000;
/** A scan keeps at least this many names, so that it can serve many later requests. */
const MIN_WINDOW_NAMES = 100_000;
const MAX_WINDOW_CHARACTERS = 16 << 20;
const CACHE_MS = 10_000;

interface CacheEntry {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly pzxid: number;
  readonly from: string;
  readonly window: NameWindow;
}

/**
 * The most recent large window. All sessions share this one entry, so an attacker cannot multiply the memory by using
 * many identities.
 */
let cached: CacheEntry | undefined;
let cacheTimer: Timer | undefined;

/** Returns a window that starts at `from`, or a cached one that also has earlier names. */
export async function readWindow(zk: ZooKeeper, path: string, request: WindowRequest): Promise<NameWindow> {
  const entry = cached?.zk === zk && cached.path === path && covers(cached, request) ? cached : undefined;
  // Validate the entry with getData, which needs the same permission as a listing on every server version.
  if (entry !== undefined && entry.pzxid === (await zk.getData(path)).stat.pzxid) return entry.window;

  const { from, count, reserveMemory } = request;
  const smallest = new SmallestNames(from, Math.max(count, MIN_WINDOW_NAMES), MAX_WINDOW_CHARACTERS);
  let pzxid: number | undefined;
  let numChildren = 0;
  let reservedBytes = 0;
  try {
    for await (const { children, stat, next } of zk.listChildren(path).pages()) {
      pzxid ??= stat.pzxid;
      numChildren = stat.numChildren;
      smallest.add(children);
      // The listing holds a page until the next one arrives, even if the window has none of its names.
      const heldBytes = smallest.sizeBytes + (next === undefined ? 0 : bytesOfNames(children));
      reserveMemory(heldBytes - reservedBytes);
      reservedBytes = heldBytes;
    }
  } finally {
    reserveMemory(-reservedBytes);
  }
  const window = { names: smallest.names, isLast: smallest.isComplete, numChildren };
  if (numChildren >= LARGE_LIST_SIZE && pzxid !== undefined) {
    cached = { zk, path, pzxid, from, window };
    cacheTimer?.cancel();
    cacheTimer = zk.environment.clock.setTimer(CACHE_MS, clearCache, { background: true });
  }
  return window;
}

function covers({ from, window }: CacheEntry, request: WindowRequest): boolean {
  if (request.from < from) return false;
  return window.isLast || window.names.length - indexFrom(window.names, request.from) >= request.count;
}

function clearCache(): void {
  cached = undefined;
}

/** Keeps the smallest of all names from `from` on, in sorted order, within a limit on their number and total length. */
export class SmallestNames {
  readonly names: string[] = [];
  readonly #from: string;
  readonly #maxNames: number;
  readonly #maxCharacters: number;
  #characters = 0;
  /** The smallest name that was dropped. No later name is kept, because the window would have a gap. */
  #end: string | undefined;

  constructor(from: string, maxNames: number, maxCharacters: number) {
    this.#from = from;
    this.#maxNames = maxNames;
    this.#maxCharacters = maxCharacters;
  }

  /** The estimated memory of the names. */
  get sizeBytes(): number {
    return this.names.length * NAME_OVERHEAD_BYTES + this.#characters;
  }

  /** Whether no name was dropped. */
  get isComplete(): boolean {
    return this.#end === undefined;
  }

  add(page: readonly string[]): void {
    const end = this.#end;
    const added = page.filter((name) => name >= this.#from && (end === undefined || name < end)).sort();
    const { names } = this;
    // Merge from the end, in place. The binary search avoids comparing the names that only move.
    let unmoved = names.length;
    const positions = added.map((name) => indexFrom(names, name));
    for (const name of added) {
      names.push(name);
      this.#characters += name.length;
    }
    for (let nth = added.length - 1; nth >= 0; nth--) {
      const position = positions[nth] as number;
      for (; unmoved > position; unmoved--) names[unmoved + nth] = names[unmoved - 1] as string;
      names[position + nth] = added[nth] as string;
    }
    while (names.length > this.#maxNames || this.#characters > this.#maxCharacters) {
      this.#end = names.pop() as string;
      this.#characters -= this.#end.length;
    }
  }
}

/** Returns the index of the first of the sorted names that is not less than `from`, or their number. */
export function indexFrom(names: readonly string[], from: string): number {
  let low = 0;
  for (let high = names.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((names[middle] as string) < from) low = middle + 1;
    else high = middle;
  }
  return low;
}
