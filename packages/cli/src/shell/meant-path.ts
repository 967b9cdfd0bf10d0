import { childPath, type ZooKeeper } from "@vivarium/client";
import { nearestName } from "@vivarium/core/base";
import { quoted } from "./language/words.ts";

/** Limits on the time and the number of names spent on a suggestion. */
const PATIENCE = { timeoutMs: 1000 };
const MOST_NAMES = 10_000;

/**
 * Returns a "Did you mean" hint for a path that does not exist, or undefined if the path exists after all.
 *
 * @throws RequestError
 */
export async function meantPath(zk: ZooKeeper, path: string): Promise<string | undefined> {
  let found = "/";
  for (const name of path.split("/").slice(1)) {
    const isThere = (await zk.exists(childPath(found, name), PATIENCE)) !== null;
    const meant = isThere ? name : await nearestChild(zk, found, name);
    if (meant === undefined)
      return `${quoted(found)} has no child ${quoted(name)}. To list its children: ls ${quoted(found)}`;
    found = childPath(found, meant);
  }
  return found === path ? undefined : `Did you mean ${quoted(found)}?`;
}

async function nearestChild(zk: ZooKeeper, parent: string, name: string): Promise<string | undefined> {
  const stat = await zk.exists(parent, PATIENCE);
  if (stat === null || stat.numChildren > MOST_NAMES) return undefined;
  return nearestName(name, (await zk.getChildren(parent, PATIENCE)).children);
}
