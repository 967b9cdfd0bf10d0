import { childPath, type Stat, type ZooKeeper } from "@vivarium/client";
import { FOREVER, persistIfThere } from "@vivarium/client/internal";

/** The maximum number of concurrent requests. Equals the client's default limit on requests in flight. */
const AT_ONCE = 1000;

/**
 * Returns the Stat of every node in a subtree, parents first, or an empty map if `path` does not exist. Each node takes
 * one request, so the result is not an atomic snapshot.
 * @throws NoAuthError
 */
export async function readSubtree(zk: ZooKeeper, path: string): Promise<Map<string, Stat>> {
  const found = new Map<string, Stat>();
  for (let level = [path]; level.length > 0; ) {
    const below: string[] = [];
    for (let at = 0; at < level.length; at += AT_ONCE) {
      const some = level.slice(at, at + AT_ONCE);
      const nodes = await Promise.all(some.map((each) => persistIfThere(() => zk.getChildren(each, FOREVER))));
      for (const [index, node] of nodes.entries()) {
        if (node === null) continue;
        const each = some[index] as string;
        found.set(each, node.stat);
        for (const name of node.children) below.push(childPath(each, name));
      }
    }
    level = below;
  }
  return found;
}
