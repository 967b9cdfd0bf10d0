/**
 * Asking a holder to give back what it has: a word written into its node, which it watches. It is a request; who cannot wait
 * deletes the node, which the holder's guard then notices.
 * @see Curator's Revoker, whose word it is
 */
import type { ZooKeeper } from "@vivarium/client";
import { FOREVER, persistIfThere } from "@vivarium/client/internal";

const WORD = "__REVOKE__";

/** False when the node is gone already. */
export async function askToRelease(zk: ZooKeeper, path: string): Promise<boolean> {
  return (await persistIfThere(() => zk.setData(path, WORD, FOREVER))) !== null;
}

export function asksToRelease(data: Buffer | null): boolean {
  return data !== null && data.toString("latin1") === WORD;
}
