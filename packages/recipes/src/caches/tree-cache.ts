/**
 * Everything below a path, in memory, always as it was at one moment.
 *
 *   const config = new TreeCache(zk, "/config", { codec: json<Setting>() });
 *   await config.ready();
 *   config.get("/config/limits")?.data
 */
import type { ZooKeeper } from "@vivarium/client";
import { Cache } from "./cache.ts";
import type { CacheOptions } from "./mirror.ts";
import type { CachedNode } from "./node-table.ts";

export interface TreeCacheOptions<T> extends CacheOptions<T> {
  /** Levels below the path that are kept. Default: all. */
  depth?: number | undefined;
}

export class TreeCache<T = Buffer | null> extends Cache<T> {
  /** Does nothing yet: `ready` fills it. The node at `path` need not exist. */
  constructor(zk: ZooKeeper, path: string, { depth = Number.POSITIVE_INFINITY, ...options }: TreeCacheOptions<T> = {}) {
    super(zk, path, depth, options);
  }

  /** Nodes that are in the cache. */
  get size(): number {
    return this.mirror.nodes.size;
  }

  /** Whether there is such a node. */
  has(path: string): boolean {
    return this.mirror.nodes.has(path);
  }

  /** The node at a path, as the client names it; undefined when there is none. */
  get(path: string): CachedNode<T> | undefined {
    return this.mirror.nodes.get(path);
  }

  /** Names of a node's children, in the order of the alphabet; none for a node that is not there. */
  children(path: string): string[] {
    return Array.from(this.mirror.nodes.children(path), (each) => each.slice(each.lastIndexOf("/") + 1)).sort();
  }

  /** Every node, each after its parent when it was there first. To be gone through at once: with the next view it changes. */
  *nodes(): Generator<CachedNode<T>, void, undefined> {
    for (const path of this.mirror.nodes.paths()) {
      const node = this.get(path);
      if (node !== undefined) yield node;
    }
  }
}
