/** Reads where every node of a subtree stands: one request a node, many at a time. It takes a while, so it is no single moment. */
import { childPath, type Stat, type ZooKeeper } from "@vivarium/client";
import { FOREVER, persistIfThere } from "@vivarium/client/internal";

/** Requests under way at a time: as many as a client sends without an answer by default. */
const AT_ONCE = 1000;

/** Every node from `path` down, each after its parent; empty when there is none. @throws NoAuthError */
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
