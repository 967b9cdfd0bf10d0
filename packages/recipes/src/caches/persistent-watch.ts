import type { AddWatchOptions, Watch, ZooKeeper } from "@vivarium/client";
import { type Deadline, NO_TIMEOUT, retry } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";

/**
 * Sets a persistent watch, retrying through outages and session renewals until the deadline.
 *
 * The request itself is never cancelled, because the server may already have set the watch. If the response arrives
 * after the deadline, the watch is removed again.
 */
export function addPersistentWatch(
  zk: ZooKeeper,
  deadline: Deadline,
  path: string,
  options: Pick<AddWatchOptions, "recursive" | "listener" | "since">,
): Promise<Watch> {
  const add = async (): Promise<Watch> => {
    await deadline.untilConnected();
    const adding = zk.addWatch(path, { ...options, ...NO_TIMEOUT });
    try {
      return await deadline.wait(adding);
    } catch (error) {
      // A failed request has set no watch.
      adding.then((watch) => watch.close()).catch(() => undefined);
      throw error;
    }
  };
  return retry(zk, add, { deadline });
}

/** Throws the error that explains why a persistent watch ended although the recipe did not close it. */
export async function throwWatchLost(zk: ZooKeeper, path: string): Promise<never> {
  // A request on an ended session fails with the reason why it ended.
  await zk.sync(path);
  throw new RecipeError(path, `the watch on ${path} was removed; do not call removeWatches on a path that is in use`);
}
