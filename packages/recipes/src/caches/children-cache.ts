import { childPath, type ZooKeeper } from "@vivarium/client";
import { Cache } from "./cache.ts";
import type { CacheOptions } from "./cache-options.ts";
import type { CachedNode } from "./node-table.ts";

/**
 * Caches the children of a node and their data. Each view says whether it is consistent. Corresponds to Curator's
 * `PathChildrenCache`.
 *
 * @example
 * const workers = await new ChildrenCache(zk, "/workers", { codec: text }).start();
 * console.log(workers.names, workers.get("w1")?.data);
 */
export class ChildrenCache<T = Buffer | null> extends Cache<T> {
  /** Sends no request; call `start` to load the cache. The node at `path` need not exist. */
  constructor(zk: ZooKeeper, path: string, options: CacheOptions<T> = {}) {
    super(zk, path, 1, options);
  }

  /** The names of the children, sorted. */
  get names(): string[] {
    return Array.from(this.mirror.nodes.children(this.path), nameOf).sort();
  }

  /** Returns the child with the given name, or undefined if it does not exist. */
  get(name: string): CachedNode<T> | undefined {
    return this.mirror.nodes.get(childPath(this.path, name));
  }

  /** The data of all readable children, by name. */
  get entries(): Map<string, T> {
    const entries = new Map<string, T>();
    for (const name of this.names) {
      const data = this.get(name)?.data;
      if (data !== undefined) entries.set(name, data);
    }
    return entries;
  }
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
