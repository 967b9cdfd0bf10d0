import {
  AbortError,
  ClosedError,
  NoNodeError,
  SessionExpiredError,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { ABORTED, checkWaitOptions } from "@vivarium/client/internal";
import { linkedAbortController } from "../core/abort.ts";
import { checkFunction } from "../core/arguments.ts";
import { NotHeldError } from "../core/errors.ts";
import { addWrites, type TransactionCallback, type TransactionResults } from "../core/transaction-callback.ts";
import { commitWithPrefix } from "../core/transaction-prefix.ts";

/**
 * Commits a transaction only if all nodes in `lockPaths` still exist, and stops waiting when `lost` is aborted.
 * @throws NotHeldError if one of the nodes is gone; nothing is written
 * @throws The same errors as `untilLost`.
 */
export async function guarded<Returned>(
  zk: ZooKeeper,
  lockPaths: readonly string[],
  lost: AbortSignal,
  build: TransactionCallback<Returned>,
  options: WaitOptions = {},
): Promise<TransactionResults<Returned>> {
  checkFunction("guard: build", build);
  checkWaitOptions(options, { op: "guard", path: lockPaths[0] ?? "/" });
  const { timeoutMs } = options;
  // The client's calls do not accept a timeout of 0.
  const limits = timeoutMs === undefined ? {} : { timeoutMs: Math.max(1, timeoutMs) };
  const prefix = zk.multi();
  for (const path of lockPaths) prefix.check(path);
  try {
    const results = await untilLost(lost, options.signal, (signal) =>
      commitWithPrefix(prefix, (tx) => addWrites("guard", tx, build), { signal, ...limits }),
    );
    return results as unknown[] as TransactionResults<Returned>;
  } catch (error) {
    // Responses arrive in order, so a write that was still pending follows the read that found the node deleted.
    if (
      error instanceof AbortError &&
      lost.aborted &&
      error.cause === lost.reason &&
      lost.reason.reason === "deleted"
    ) {
      throw lost.reason;
    }
    const index = error instanceof NoNodeError ? error.index : undefined;
    const lostPath = index !== undefined && index < 0 ? lockPaths.at(index) : undefined;
    throw lostPath === undefined ? error : new NotHeldError(lostPath, "deleted");
  }
}

/**
 * Runs a write that depends on a lock. The write gets a signal that withdraws it, or ends the wait for its response,
 * when the lock is lost or the caller's signal is aborted.
 * @param lost Aborted with a NotHeldError when the lock is lost.
 * @throws That NotHeldError if the write was not applied
 * @throws AbortError with `mayHaveHappened`, and that NotHeldError as its `cause`, if the write was in flight
 */
export async function untilLost<T>(
  lost: AbortSignal,
  callerSignal: AbortSignal | undefined,
  write: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const either = callerSignal === undefined ? undefined : linkedAbortController([lost, callerSignal]);
  try {
    return await write(either?.signal ?? lost);
  } catch (error) {
    throw lost.aborted ? explainLoss(error, lost.reason) : error;
  } finally {
    // The default reason would be a new error with a stack trace.
    either?.abort(null);
  }
}

function explainLoss(error: unknown, loss: NotHeldError): unknown {
  const isAborted = error instanceof AbortError && error.cause === loss;
  const isExpired = error instanceof SessionExpiredError && !(error instanceof ClosedError);
  if (!(isAborted || isExpired)) return error;
  if (!error.mayHaveHappened) return loss;
  if (isExpired) return error;
  const detail = `stopped waiting for the response, because ${loss.message}`;
  const context = { op: error.op, path: loss.path, mayHaveHappened: true, detail, cause: loss };
  return new AbortError(ABORTED, context);
}
