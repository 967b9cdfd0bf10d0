import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { parentOf } from "@vivarium/core/protocol";
import { mapKeyOf } from "@vivarium/recipes/internal";
import { BATCH_SIZE } from "./walk.ts";

/**
 * Filters `paths` to those whose parent this session may list. If the parent does not exist, the nearest existing
 * ancestor is checked instead. This is necessary because four-letter words report paths regardless of ACLs.
 */
export async function visiblePaths(zk: ZooKeeper, paths: readonly string[]): Promise<string[]> {
  const listable = new Map<string, Promise<boolean>>();
  const mayList = (path: string): Promise<boolean> => {
    const key = mapKeyOf(path);
    const result = listable.get(key) ?? mayListNearest(zk, path);
    listable.set(key, result);
    return result;
  };
  const visible: string[] = [];
  for (let at = 0; at < paths.length; at += BATCH_SIZE) {
    const batch = paths.slice(at, at + BATCH_SIZE);
    const allowed = await Promise.all(batch.map((path) => mayList(parentOf(path))));
    visible.push(...batch.filter((_, nth) => allowed[nth]));
  }
  return visible;
}

/**
 * Whether the session may list a znode, or else its nearest existing ancestor. That is found by binary search, because
 * a client can watch a missing path that is thousands of levels deep.
 */
async function mayListNearest(zk: ZooKeeper, path: string): Promise<boolean> {
  let isAllowed = false;
  // The ancestors that end before the offset `low` exist, and those that end after `high` do not.
  for (let low = 0, high = path.length, at = high; low <= high; at = (low + high) >> 1) {
    const end = at === path.length ? at : path.lastIndexOf("/", at);
    const nextEnd = at === path.length ? at + 1 : `${path}/`.indexOf("/", at + 1);
    try {
      // `getData` needs the same permission as listing on every version of Apache ZooKeeper, unlike `exists`.
      await zk.getData(path.slice(0, end) || "/");
      [isAllowed, low] = [true, nextEnd];
    } catch (error) {
      if (error instanceof NoNodeError) high = end - 1;
      else if (error instanceof NoAuthError) [isAllowed, low] = [false, nextEnd];
      else throw error;
    }
  }
  return isAllowed;
}
