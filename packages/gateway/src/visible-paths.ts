import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { BATCH_SIZE } from "./walk.ts";

/**
 * Filters `paths` to those whose parent this session may list. If the parent does not exist, the nearest existing
 * ancestor is checked instead. This is necessary because four-letter words report paths regardless of ACLs.
 */
export async function visiblePaths(zk: ZooKeeper, paths: readonly string[]): Promise<string[]> {
  const listable = new Map<string, Promise<boolean>>();
  const mayList = (path: string): Promise<boolean> => {
    const result = listable.get(path) ?? check(path);
    listable.set(path, result);
    return result;
  };
  const check = async (path: string): Promise<boolean> => {
    try {
      // `getData` needs the same permission as listing on every version of Apache ZooKeeper, unlike `exists`.
      await zk.getData(path);
      return true;
    } catch (error) {
      if (error instanceof NoNodeError) return path !== "/" && mayList(parentOf(path));
      if (error instanceof NoAuthError) return false;
      throw error;
    }
  };
  const visible: string[] = [];
  for (let at = 0; at < paths.length; at += BATCH_SIZE) {
    const batch = paths.slice(at, at + BATCH_SIZE);
    const allowed = await Promise.all(batch.map((path) => mayList(parentOf(path))));
    visible.push(...batch.filter((_, nth) => allowed[nth]));
  }
  return visible;
}

export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/")) || "/";
