import { AbortError, NoNodeError, RequestTimeoutError, type ZooKeeper } from "@vivarium/client";
import { type Deadline, markMayHaveHappened } from "@vivarium/client/internal";

/**
 * The data written to a holder's node to ask for a release, as in Curator's `Revoker`. Revocation is cooperative. To
 * force a release, delete the node, which makes the holder's guarded writes fail.
 */
const REVOKE_MESSAGE = "__REVOKE__";

/** Asks the holder of a node to release it. Returns false if the node no longer exists. */
export async function requestRevocation(zk: ZooKeeper, path: string, deadline: Deadline): Promise<boolean> {
  await deadline.untilConnected();
  try {
    await deadline.retry((limits) => zk.setData(path, REVOKE_MESSAGE, limits));
    return true;
  } catch (error) {
    if (error instanceof NoNodeError) return false;
    throw error instanceof AbortError || error instanceof RequestTimeoutError ? markMayHaveHappened(error) : error;
  }
}

export function isRevocationRequest(data: Buffer | null): boolean {
  return data !== null && data.toString("latin1") === REVOKE_MESSAGE;
}
