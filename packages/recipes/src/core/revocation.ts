import type { ZooKeeper } from "@vivarium/client";
import { FOREVER, persistIfThere } from "@vivarium/client/internal";

/**
 * The data written to a holder's node to ask for a release, as in Curator's `Revoker`. Revocation is cooperative. To
 * force a release, delete the node, which makes the holder's guarded writes fail.
 */
const WORD = "__REVOKE__";

/** Asks the holder of a node to release it. Returns false if the node no longer exists. */
export async function askToRelease(zk: ZooKeeper, path: string): Promise<boolean> {
  return (await persistIfThere(() => zk.setData(path, WORD, FOREVER))) !== null;
}

export function asksToRelease(data: Buffer | null): boolean {
  return data !== null && data.toString("latin1") === WORD;
}
