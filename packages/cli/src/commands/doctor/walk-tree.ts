import { childPath, NoAuthError, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";

export interface WalkedNode {
  readonly path: string;
  readonly stat: Stat;
  readonly children: readonly string[];
}

export interface WalkOptions {
  /** Where the walk starts. Default: "/". */
  readonly root?: string;
  /** The walk stops after about this many nodes. */
  readonly limit: number;
  /** Called for each node whose ACL denies access. */
  readonly onDenied?: (path: string) => void;
}

/** The number of requests in flight. */
const MAX_IN_FLIGHT = 100;

/**
 * Yields the readable nodes of a live tree in batches, breadth first. Returns false if it stopped at the node limit.
 *
 * @throws NoNodeError if the chroot does not exist
 */
export async function* walkTree(
  zk: ZooKeeper,
  { root = "/", limit, onDenied }: WalkOptions,
): AsyncGenerator<WalkedNode[], boolean, undefined> {
  const queue = [root];
  let count = 0;
  while (queue.length > 0) {
    if (count >= limit) return false;
    const paths = queue.splice(0, MAX_IN_FLIGHT);
    const results = await Promise.all(paths.map((path) => scan(zk, path, onDenied)));
    const nodes = results.flatMap((node) => node ?? []);
    count += nodes.length;
    // Avoid push(...children): a node can have more children than a call accepts arguments.
    for (const { path, children } of nodes) for (const name of children) queue.push(childPath(path, name));
    yield nodes;
  }
  return true;
}

/** Returns undefined if the node has been deleted or its ACL denies access. */
async function scan(zk: ZooKeeper, path: string, onDenied?: (path: string) => void): Promise<WalkedNode | undefined> {
  try {
    return { path, ...(await zk.listChildren(path).all()) };
  } catch (error) {
    if (error instanceof NoAuthError) onDenied?.(path);
    if ((error instanceof NoNodeError && path !== "/") || error instanceof NoAuthError) return undefined;
    throw error;
  }
}
