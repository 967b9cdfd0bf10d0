import { NoNodeError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { checkWaitOptions } from "@vivarium/client/internal";
import { checkFunction } from "./arguments.ts";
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
  options: WaitOptions = {},
): Promise<Results> {
  checkFunction("guard: build", build);
  checkWaitOptions(options, { op: "guard", path: lockPaths[0] ?? "/" });
  const { signal, timeoutMs } = options;
  // The client's calls do not accept a timeout of 0.
  const limits = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs: Math.max(1, timeoutMs) }) };
  const prefix = zk.multi();
  for (const path of lockPaths) prefix.check(path);
  try {
    return await commitWithPrefix(prefix, build, limits);
  } catch (error) {
    const index = error instanceof NoNodeError ? error.index : undefined;
    const lostPath = index !== undefined && index < 0 ? lockPaths.at(index) : undefined;
    throw lostPath === undefined ? error : new NotHeldError(lostPath, "deleted");
  }
}
