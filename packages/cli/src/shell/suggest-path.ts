import { childPath, type ZooKeeper } from "@vivarium/client";
import { nearestName } from "@vivarium/core/base";
import { quoted } from "./language/tokens.ts";

/** Limits on the time and the number of names spent on a suggestion. */
const LOOKUP_OPTIONS = { timeoutMs: 1000 };
const MAX_CHILDREN = 10_000;

/**
 * Returns a "Did you mean" hint for a path that does not exist, or undefined if the path exists after all.
 *
 * @throws RequestError
 */
export async function suggestPath(zk: ZooKeeper, path: string): Promise<string | undefined> {
  let existingPath = "/";
  for (const name of path.split("/").slice(1)) {
    const exists = (await zk.exists(childPath(existingPath, name), LOOKUP_OPTIONS)) !== null;
    const match = exists ? name : await nearestChild(zk, existingPath, name);
    if (match === undefined)
      return `${quoted(existingPath)} has no child ${quoted(name)}. To list its children: ls ${quoted(existingPath)}`;
    existingPath = childPath(existingPath, match);
  }
  return existingPath === path ? undefined : `Did you mean ${quoted(existingPath)}?`;
}

async function nearestChild(zk: ZooKeeper, parent: string, name: string): Promise<string | undefined> {
  const stat = await zk.exists(parent, LOOKUP_OPTIONS);
  if (stat === null || stat.numChildren > MAX_CHILDREN) return undefined;
  return nearestName(name, (await zk.listChildren(parent, LOOKUP_OPTIONS).all()).children);
}
