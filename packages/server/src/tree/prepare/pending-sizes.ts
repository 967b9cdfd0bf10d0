import type { Zxid } from "@vivarium/core/protocol";
import type { DataTree } from "../data-tree.ts";
import { SubtreeMap } from "../maps/subtree-map.ts";
import { type Size, subtreeSize } from "../quota.ts";

/** Receives the number of nodes and bytes that a change adds at `path`. Both can be negative. */
export type ResizeVisitor = (path: string, count: number, bytes: number) => void;

/** The size of a subtree after the transaction `zxid`, which is the newest that may have changed it. */
interface Entry {
  count: number;
  bytes: number;
  zxid: Zxid;
}

/** The most memory for entries. It suffices for the most tenants with the longest paths. */
const MAX_BYTES = 8 * 1024 * 1024;
const ENTRY_BYTES = 200;

/**
 * The sizes that subtrees will have once all prepared transactions are applied. It is a cache: a subtree is measured
 * when a quota first needs it, and kept up to date from then on. A server without quotas therefore does no work here,
 * and a new quota still counts the writes that were prepared before it.
 */
export class PendingSizes {
  readonly #tree: DataTree;
  readonly #visitPending: (visit: ResizeVisitor) => void;
  #entries: SubtreeMap<Entry>;
  #memoryBytes = 0;

  /** @param visitPending reports every difference between the tree and its pending state */
  constructor(tree: DataTree, visitPending: (visit: ResizeVisitor) => void) {
    this.#tree = tree;
    this.#visitPending = visitPending;
    this.#entries = new SubtreeMap(tree.hashSeed);
  }

  get isEmpty(): boolean {
    return this.#memoryBytes === 0;
  }

  clear(): void {
    this.#entries = new SubtreeMap(this.#tree.hashSeed);
    this.#memoryBytes = 0;
  }

  /**
   * Measures the subtrees that are not known yet, in one pass over the pending changes.
   * @param zxid the transaction that is being prepared
   */
  measure(roots: readonly string[], zxid: Zxid): void {
    if (this.#memoryBytes > MAX_BYTES) this.clear();
    const unknown = roots.filter((root) => this.#entries.get(root) === undefined);
    if (unknown.length === 0) return;
    const added = new SubtreeMap<Entry>(this.#tree.hashSeed);
    for (const root of unknown) {
      const entry = { ...subtreeSize(this.#tree.nodes, root), zxid };
      added.set(root, entry);
      this.#entries.set(root, entry);
      this.#memoryBytes += ENTRY_BYTES + 2 * root.length;
    }
    this.#visitPending((path, count, bytes) => this.#add(added, path, count, bytes, zxid));
  }

  /** The pending size of a subtree that was passed to the latest call of {@link measure}. */
  of(root: string): Size {
    const entry = this.#entries.get(root);
    return entry !== undefined && this.#isPending(entry) ? entry : subtreeSize(this.#tree.nodes, root);
  }

  /** Records that the transaction `zxid` adds nodes and bytes at `path`. */
  add(path: string, count: number, bytes: number, zxid: Zxid): void {
    this.#add(this.#entries, path, count, bytes, zxid);
  }

  #add(entries: SubtreeMap<Entry>, path: string, count: number, bytes: number, zxid: Zxid): void {
    if (count === 0 && bytes === 0) return;
    for (const { top, value: entry } of entries.candidates(path)) {
      if (!path.startsWith(top)) continue;
      // The tree also changes without transactions, as its stats nodes do.
      if (!this.#isPending(entry)) Object.assign(entry, subtreeSize(this.#tree.nodes, top));
      entry.count += count;
      entry.bytes += bytes;
      entry.zxid = zxid;
    }
  }

  #isPending({ zxid }: Entry): boolean {
    return zxid > this.#tree.lastProcessedZxid;
  }
}
