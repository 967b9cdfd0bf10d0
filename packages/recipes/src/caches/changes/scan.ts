import { type CallOptions, childPath, NoNodeError, NotReadOnlyError, type ZooKeeper } from "@vivarium/client";
import { ignoring, parentOf, retryInSession } from "@vivarium/client/internal";
import { isMarker } from "../../core/markers.ts";
import { checkChroot } from "../../core/parents.ts";
import { allChildren } from "../all-children.ts";
import type { NodeZxids } from "./change-tracker.ts";

/** The maximum number of concurrent requests. Equals the client's default limit on requests in flight. */
const MAX_IN_FLIGHT = 1000;

/**
 * Returns the zxids of every node in a subtree, parents first, or an empty map if `root` does not exist. Each node takes
 * at least one request, so the result is not an atomic snapshot.
 * @throws NoAuthError, MissingChrootError
 */
export async function scanSubtree(zk: ZooKeeper, root: string, limits: CallOptions): Promise<Map<string, NodeZxids>> {
  const scan = new Map<string, NodeZxids>();
  const visit = async (path: string): Promise<string[]> => {
    const node = await allChildren(zk, path, limits).catch(ignoring(NoNodeError));
    const parent = path === root ? undefined : scan.get(parentOf(path));
    // If the node was deleted or re-created since its parent was read, the parent's pzxid must show that.
    if (parent !== undefined) parent.pzxid = Math.max(parent.pzxid, node?.stat.czxid ?? zk.session.lastZxid ?? 0);
    if (node === null) return [];
    const { czxid, mzxid, pzxid } = node.stat;
    scan.set(path, { czxid, mzxid, pzxid });
    return node.children.filter((name) => !isMarker(name)).map((name) => childPath(path, name));
  };
  // The connected server may lag behind the zxid from which the caller resumes. A read-only server cannot catch up.
  await retryInSession(zk, () => zk.sync(root, limits).catch(ignoring(NotReadOnlyError)));
  for (let level = [root]; level.length > 0;) {
    const children: string[][] = [];
    for (let at = 0; at < level.length; at += MAX_IN_FLIGHT) {
      children.push(...(await Promise.all(level.slice(at, at + MAX_IN_FLIGHT).map(visit))));
    }
    level = children.flat();
  }
  if (scan.size === 0) await checkChroot(zk);
  return scan;
}
