import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { VIRTUAL_CZXID, VirtualPath } from "@vivarium/core/protocol";

/** Whether the client's server has `enforceQuota=true`. Undefined if it does not say, as Apache ZooKeeper does not. */
export async function enforcesQuotas(zk: ZooKeeper, signal?: AbortSignal): Promise<boolean | undefined> {
  try {
    const { data, stat } = await zk.getData(VirtualPath.enforceQuota, signal ? { signal } : {});
    return stat.czxid === VIRTUAL_CZXID ? data?.toString() === "true" : undefined;
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined;
    throw error;
  }
}
