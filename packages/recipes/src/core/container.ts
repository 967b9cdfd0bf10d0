/** Creates the parent nodes of recipes. Most are container nodes, which the server deletes once they are empty. */
import {
  CreateMode,
  type Data,
  NodeExistsError,
  NoNodeError,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";

/** Limits the retries when another client keeps deleting the parent. */
export const MAX_PARENTS_MADE = 10;

/** Runs `write`. If it fails because `parent` is missing, creates the parent and retries. */
export async function withParent<T>(zk: ZooKeeper, parent: string, write: () => Promise<T>): Promise<T> {
  for (let parentsMade = 0; ; parentsMade++) {
    try {
      return await write();
    } catch (error) {
      if (!(error instanceof NoNodeError) || parentsMade === MAX_PARENTS_MADE) throw error;
      await persist(() => zk.ensurePath(parent, FOREVER));
    }
  }
}

/** Creates a container node and its missing ancestors. The node may already be deleted again when this resolves. */
export async function makeContainer(zk: ZooKeeper, path: string, data: Data = null): Promise<void> {
  try {
    await makeAs(zk, path, data, CreateMode.CONTAINER);
  } catch (error) {
    // Servers before 3.5.1 have no containers.
    if (!(error instanceof UnimplementedError)) throw error;
    await makeAs(zk, path, data, CreateMode.PERSISTENT);
  }
}

async function makeAs(
  zk: ZooKeeper,
  path: string,
  data: Data,
  mode: typeof CreateMode.CONTAINER | typeof CreateMode.PERSISTENT,
): Promise<void> {
  const above = path.slice(0, path.lastIndexOf("/")) || "/";
  const options = { mode, ...FOREVER };
  try {
    await persist(() => zk.ensurePath(above, options));
    await persist(() => zk.create(path, data, options));
  } catch (error) {
    // Another client created the node or deleted an ancestor. The caller's retry handles both cases.
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}
