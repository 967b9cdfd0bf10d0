/** Lists one page of a subtree in order of name. It reads the child lists on that page, not the whole subtree. */
import { NoAuthError, NoNodeError, UnimplementedError, type ZooKeeper } from "@vivarium/client";
import {
  bytesOfNames,
  indexFrom,
  LARGE_LIST_SIZE,
  NAME_OVERHEAD_BYTES,
  type NameWindow,
  readWindow,
  type WindowRequest,
} from "./name-window.ts";
import { childOf } from "./node-url.ts";

export interface WalkOptions {
  /** The cursor: the path segments of the last name on the previous page. */
  readonly after: readonly string[];
  readonly recursive: boolean;
  readonly limit: number;
  /** Charges memory to the request. Throws to abort the walk. */
  readonly reserveMemory: (bytes: number) => void;
  /** Called for each listed name whose children the caller may not list. */
  readonly onUnreadable?: (name: string) => void;
}

/** The number of znodes whose children are requested concurrently. */
export const BATCH_SIZE = 64;
const NO_CHILDREN: NameWindow = { names: [], isLast: true, numChildren: 0 };
/** The result of {@link visibleChildren} for a znode that the caller may not list. Compare it by identity. */
export const UNREADABLE: NameWindow = { ...NO_CHILDREN };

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
  let isFull = false;
  // One more name shows whether this is the last page, and the first can be the cursor's own.
  const count = limit + 2;
  const visitWindow = async (prefix: string, window: NameWindow, cursor: readonly string[]) => {
    const [from = "", ...remainingCursor] = cursor;
    const path = prefix === "" ? top : childOf(top, prefix.slice(0, -1));
    const descends = recursive && !(await areLeaves(zk, path, window.numChildren));
    const childrenOf = async (name: string) => {
      const request = { from: name === from ? (remainingCursor[0] ?? "") : "", count, reserveMemory };
      const below = await visibleChildren(zk, childOf(path, name), request);
      reserveMemory(bytesOfNames(below.names));
      return below;
    };
    for (let at = indexFrom(window.names, from); at < window.names.length && names.length <= limit; at += BATCH_SIZE) {
      const batch = window.names.slice(at, at + BATCH_SIZE);
      const windows = descends ? await Promise.all(batch.map(childrenOf)) : [];
      for (const [nth, name] of batch.entries()) {
        if (name !== from) {
          // Charge each name too. It repeats the full prefix, so in a deep tree the page is far larger than the child
          // lists.
          if (recursive) reserveMemory(NAME_OVERHEAD_BYTES + prefix.length + name.length);
          if (names.push(prefix + name) > limit) return;
          if (windows[nth] === UNREADABLE) walk.onUnreadable?.(prefix + name);
        }
        const below = windows[nth];
        if (below?.names.length) await visitWindow(`${prefix}${name}/`, below, name === from ? remainingCursor : []);
        if (isFull) return;
      }
    }
    // The next window is left to the next page, which bounds the memory of this one.
    isFull = !window.isLast;
  };
  const topWindow = await readWindow(zk, top, { from: walk.after[0] ?? "", count, reserveMemory });
  if (recursive) reserveMemory(bytesOfNames(topWindow.names));
  await visitWindow("", topWindow, walk.after);
  return { names: names.slice(0, limit), isLastPage: names.length <= limit && !isFull };
}

/**
 * Lists the children of a znode. Returns none if it has been deleted or is unreadable, so that the walk can continue.
 */
export function visibleChildren(zk: ZooKeeper, path: string, request: WindowRequest): Promise<NameWindow> {
  return readWindow(zk, path, request).catch((error) => {
    if (error instanceof NoNodeError) return NO_CHILDREN;
    if (error instanceof NoAuthError) return UNREADABLE;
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
