import { type CallOptions, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { NotHeldError } from "./errors.ts";
import { commitWithPrefix, type TransactionBuilder } from "./transaction-prefix.ts";

/**
 * Commits a transaction only if all nodes in `lockPaths` still exist.
 * @throws NotHeldError if one of them is gone; nothing is written
 */
export async function guarded<Results extends readonly unknown[]>(
  zk: ZooKeeper,
  held: readonly string[],
  build: TransactionBuilder<Results>,
  options?: CallOptions,
): Promise<Results> {
  const prefix = zk.multi();
  for (const path of held) prefix.check(path);
  try {
    return await commitWithPrefix(prefix, build, options);
  } catch (error) {
    const index = error instanceof NoNodeError ? error.index : undefined;
    const lost = index !== undefined && index < 0 ? held.at(index) : undefined;
    throw lost === undefined ? error : new NotHeldError(lost, "deleted");
  }
}
