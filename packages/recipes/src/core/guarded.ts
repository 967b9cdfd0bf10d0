import { type CallOptions, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { NotHeldError } from "./errors.ts";
import { commitWithPrefix, type TransactionBuilder } from "./transaction-prefix.ts";

/**
 * Commits a transaction only if all nodes in `lockPaths` still exist.
 * @throws NotHeldError if one of them is gone; nothing is written
 */
export async function guarded<Results extends readonly unknown[]>(
  zk: ZooKeeper,
  lockPaths: readonly string[],
  build: TransactionBuilder<Results>,
  options?: CallOptions,
): Promise<Results> {
  const prefix = zk.multi();
  for (const path of lockPaths) prefix.check(path);
  try {
    return await commitWithPrefix(prefix, build, options);
  } catch (error) {
    const index = error instanceof NoNodeError ? error.index : undefined;
    const lostPath = index !== undefined && index < 0 ? lockPaths.at(index) : undefined;
    throw lostPath === undefined ? error : new NotHeldError(lostPath, "deleted");
  }
}
