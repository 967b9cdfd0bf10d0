/**
 * Options for listing one page of a subtree. The cost to the servers grows with the page size, not with the subtree.
 */
import { NoAuthError, NoNodeError, UnimplementedError, type ZooKeeper } from "@vivarium/client";
import type { Timer } from "@vivarium/core/runtime";
import { childOf } from "./node-url.ts";

export interface WalkOptions {
  /** The cursor: the path segments of the last name on the previous page. */
  readonly after: readonly string[];
  readonly recursive: boolean;
  readonly limit: number;
  /** Charges memory to the request. Throws to abort the walk. */
  readonly reserveMemory: (bytes: number) => void;
}

/** The number of znodes whose children are requested concurrently. */
export const BATCH_SIZE = 64;
/**
 * A child list of at least this size is cached for the next page. It is also checked with `areLeaves`, which can save
 * one request per child.
 */
const LARGE_LIST_SIZE = 5000;
const CACHE_MS = 10_000;

/**
 * The most recent large child list. All sessions share this one entry, so an attacker cannot multiply the memory by
 * using many identities.
 */
let cached:
  | { readonly zk: ZooKeeper; readonly path: string; readonly pzxid: number; readonly names: string[] }
  | undefined;
let cacheTimer: Timer | undefined;

/** The estimated memory of one name besides its characters: the string's header and its slot in an array. */
const NAME_OVERHEAD_BYTES = 24;

export function bytesOfNames(names: readonly string[]): number {
  return names.reduce((sum, name) => sum + NAME_OVERHEAD_BYTES + name.length, 0);
}

/**
 * Lists names depth-first in sorted order, so that a page can resume after the previous one despite concurrent changes.
 */
export async function namesBelow(
  zk: ZooKeeper,
  top: string,
  walk: WalkOptions,
): Promise<{ names: string[]; isLastPage: boolean }> {
  const { recursive, limit, reserveMemory } = walk;
  const names: string[] = [];
  const visit = async (
    prefix: string,
    children: readonly string[],
    [from = "", ...remainingCursor]: readonly string[],
  ) => {
    const path = prefix === "" ? top : childOf(top, prefix.slice(0, -1));
    const descends = recursive && !(await areLeaves(zk, path, children.length));
    if (descends) reserveMemory(bytesOfNames(children));
    const first = children.findIndex((name) => name >= from);
    for (let at = first; at !== -1 && at < children.length && names.length <= limit; at += BATCH_SIZE) {
      const batch = children.slice(at, at + BATCH_SIZE);
      const lists = descends ? await Promise.all(batch.map((name) => visibleChildren(zk, childOf(path, name)))) : [];
      for (const [nth, name] of batch.entries()) {
        if (name !== from) {
          // Charge each name too. It repeats the full prefix, so in a deep tree the page is far larger than the child
          // lists.
          if (recursive) reserveMemory(NAME_OVERHEAD_BYTES + prefix.length + name.length);
          if (names.push(prefix + name) > limit) return;
        }
        const below = lists[nth];
        if (below?.length) await visit(`${prefix}${name}/`, below, name === from ? remainingCursor : []);
      }
    }
  };
  await visit("", await sortedChildren(zk, top), walk.after);
  return { names: names.slice(0, limit), isLastPage: names.length <= limit };
}

/**
 * Lists the children of a znode. Returns none if it has been deleted or is unreadable, so that the walk can continue.
 */
export function visibleChildren(zk: ZooKeeper, path: string): Promise<readonly string[]> {
  return sortedChildren(zk, path).catch((error) => {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return [];
    throw error;
  });
}

/** Checks with one request whether all `count` children are leaves. Always false for short lists. */
export async function areLeaves(zk: ZooKeeper, path: string, count: number): Promise<boolean> {
  if (count < LARGE_LIST_SIZE) return false;
  try {
    return (await zk.getAllChildrenNumber(path)) === count;
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof UnimplementedError) return false;
    throw error;
  }
}

async function sortedChildren(zk: ZooKeeper, path: string): Promise<readonly string[]> {
  const cacheEntry = cached?.zk === zk ? cached : undefined;
  // Validate the cached list with getData, which needs the same permission as getChildren on every server version.
  if (cacheEntry?.path === path && cacheEntry.pzxid === (await zk.getData(path)).stat.pzxid) return cacheEntry.names;
  const { children, stat } = await zk.getChildren(path);
  const names = children.sort();
  if (names.length < LARGE_LIST_SIZE) return names;
  cached = { zk, path, pzxid: stat.pzxid, names };
  cacheTimer?.cancel();
  cacheTimer = zk.environment.clock.setTimer(CACHE_MS, clearCache, { background: true });
  return names;
}

function clearCache(): void {
  cached = undefined;
}
