import type { ZooKeeper } from "@vivarium/client";
import { Cache } from "./cache.ts";
import type { CacheOptions } from "./mirror.ts";
import type { CachedNode } from "./node-table.ts";

/** Options for {@link TreeCache}. */
export interface TreeCacheOptions<T> extends CacheOptions<T> {
  /** The number of levels to cache below the path. Default: all. */
  depth?: number | undefined;
}

/**
 * Caches a subtree in memory. Each view is consistent as of one zxid. Corresponds to Curator's `CuratorCache` and
 * kazoo's `TreeCache`.
 *
 * @example
 * const config = await new TreeCache(zk, "/config", { codec: text }).ready();
 * console.log(config.children("/config"), config.get("/config/limits")?.data);
 */
export class TreeCache<T = Buffer | null> extends Cache<T> {
  /** Sends no request; call `ready` to load the cache. The node at `path` need not exist. */
  constructor(zk: ZooKeeper, path: string, { depth = Number.POSITIVE_INFINITY, ...options }: TreeCacheOptions<T> = {}) {
    super(zk, path, depth, options);
  }

  /** The number of cached nodes. */
  get size(): number {
    return this.mirror.nodes.size;
  }

  /** Returns whether the cache contains a node at `path`. */
  has(path: string): boolean {
    return this.mirror.nodes.has(path);
  }

  /** Returns the node at `path` (a full client path, not relative to the cache), or undefined if it is not cached. */
  get(path: string): CachedNode<T> | undefined {
    return this.mirror.nodes.get(path);
  }

  /** Returns the sorted names of a node's children, or an empty array if the node is not cached. */
  children(path: string): string[] {
    return Array.from(this.mirror.nodes.children(path), (child) => child.slice(child.lastIndexOf("/") + 1)).sort();
  }

  /**
   * Yields every cached node in insertion order. Consume the iterator synchronously, because the next view changes it.
   */
  *nodes(): Generator<CachedNode<T>, void, undefined> {
    for (const path of this.mirror.nodes.paths()) {
      const node = this.get(path);
      if (node !== undefined) yield node;
    }
  }
}
