/** All nodes of a live tree, many at a time, as far as somebody may read them. */
import { childPath, NoAuthError, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";

export interface WalkedNode {
  readonly path: string;
  readonly stat: Stat;
  readonly children: readonly string[];
}

export interface WalkOptions {
  /** It stops after so many. */
  readonly most: number;
}

/** Requests that are under way at once. */
const AT_ONCE = 100;

/** Returns whether these were all. Parents come first. */
export async function* walkTree(
  zk: ZooKeeper,
  { most }: WalkOptions,
): AsyncGenerator<WalkedNode[], boolean, undefined> {
  const waiting = ["/"];
  let count = 0;
  while (waiting.length > 0) {
    if (count >= most) return false;
    const paths = waiting.splice(0, AT_ONCE);
    const found = await Promise.all(paths.map((path) => look(zk, path)));
    const nodes = found.flatMap((each) => each ?? []);
    count += nodes.length;
    // Not by push: a node can have more children than a call takes arguments.
    for (const { path, children } of nodes) for (const name of children) waiting.push(childPath(path, name));
    yield nodes;
  }
  return true;
}

/** Undefined when it has gone meanwhile, or is not for this reader. */
async function look(zk: ZooKeeper, path: string): Promise<WalkedNode | undefined> {
  try {
    return { path, ...(await zk.getChildren(path)) };
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined;
    throw error;
  }
}
