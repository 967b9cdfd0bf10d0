/** Creates the parent nodes of recipes. Most are container nodes, which the server deletes once they are empty. */
import {
  CreateMode,
  type Data,
  NodeExistsError,
  NoNodeError,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import { NO_TIMEOUT, retryOnConnectionLoss } from "@vivarium/client/internal";

/**
 * The maximum number of times that a missing parent is created. It limits the retries when another client keeps
 * deleting the parent.
 */
export const MAX_PARENT_CREATIONS = 10;

/** Runs `write`. If it fails because `parent` is missing, creates the parent and retries. */
export async function withParent<T>(zk: ZooKeeper, parent: string, write: () => Promise<T>): Promise<T> {
  for (let parentCreations = 0; ; parentCreations++) {
    try {
      return await write();
    } catch (error) {
      if (!(error instanceof NoNodeError) || parentCreations === MAX_PARENT_CREATIONS) throw error;
      await retryOnConnectionLoss(() => zk.ensurePath(parent, NO_TIMEOUT));
    }
  }
}

/** Creates a container node and its missing ancestors. The node may already be deleted again when this resolves. */
export async function createContainer(zk: ZooKeeper, path: string, data: Data = null): Promise<void> {
  try {
    await createWithMode(zk, path, data, CreateMode.CONTAINER);
  } catch (error) {
    // Servers before 3.5.1 have no containers.
    if (!(error instanceof UnimplementedError)) throw error;
    await createWithMode(zk, path, data, CreateMode.PERSISTENT);
  }
}

async function createWithMode(
  zk: ZooKeeper,
  path: string,
  data: Data,
  mode: typeof CreateMode.CONTAINER | typeof CreateMode.PERSISTENT,
): Promise<void> {
  const parent = path.slice(0, path.lastIndexOf("/")) || "/";
  const options = { mode, ...NO_TIMEOUT };
  try {
    await retryOnConnectionLoss(() => zk.ensurePath(parent, options));
    await retryOnConnectionLoss(() => zk.create(path, data, options));
  } catch (error) {
    // Another client created the node or deleted an ancestor. The caller's retry handles both cases.
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}
