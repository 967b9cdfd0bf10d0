import type { Stat, ZooKeeper } from "@vivarium/client";
import { CLAIMED_TICK_BYTES, parseClaimedTick } from "../leadership/claimed-tick.ts";
import { readIfExists } from "./inspection.ts";

export interface JobView {
  readonly type: "job";
  /** The last claimed tick, in milliseconds since the Unix epoch. Its job may still be running, or may have failed. */
  readonly lastRunMs: number;
}

/** Returns null unless the node is that of a `ClusterJob`. It sends a request only if the data has the right size. */
export async function jobView(zk: ZooKeeper, path: string, { dataLength }: Stat): Promise<JobView | null> {
  if (dataLength !== CLAIMED_TICK_BYTES) return null;
  const lastRunMs = parseClaimedTick((await readIfExists(zk, path, CLAIMED_TICK_BYTES))?.data);
  return lastRunMs === undefined ? null : { type: "job", lastRunMs };
}
