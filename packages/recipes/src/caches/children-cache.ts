/**
 * The children of a node and their data, in memory, always as they were at one moment.
 *
 *   const workers = new ChildrenCache(zk, "/workers", { codec: text });
 *   await workers.ready();
 *   workers.names
 */
import { childPath, type ZooKeeper } from "@vivarium/client";
import { Cache } from "./cache.ts";
import type { CacheOptions } from "./mirror.ts";
import type { CachedNode } from "./node-table.ts";

export class ChildrenCache<T = Buffer | null> extends Cache<T> {
  /** Does nothing yet: `ready` fills it. The node at `path` need not exist. */
  constructor(zk: ZooKeeper, path: string, options: CacheOptions<T> = {}) {
    super(zk, path, 1, options);
  }

  /** Names of the children, in the order of the alphabet. */
  get names(): string[] {
    return Array.from(this.mirror.nodes.children(this.path), nameOf).sort();
  }

  /** A child by its name. */
  get(name: string): CachedNode<T> | undefined {
    return this.mirror.nodes.get(childPath(this.path, name));
  }

  /** All children that have data, by name. */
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
