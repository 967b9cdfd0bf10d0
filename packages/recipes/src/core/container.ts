/** Nodes that stand above those of recipes: containers, which the server deletes when they are empty. */
import {
  CreateMode,
  type Data,
  NodeExistsError,
  NoNodeError,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";

/** Somebody else may delete the parent again and again; we do not race them forever. */
export const MAX_PARENTS_MADE = 10;

/** Writes something below `parent`, which is made when it is missing. */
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

/** Makes the node at `path`, with what is missing above it. It may be gone again when this resolves. */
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
    // Somebody else has made it, or taken it away again: the next attempt will show.
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}
