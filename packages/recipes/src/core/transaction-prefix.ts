import { type CallOptions, RequestError, type Transaction } from "@vivarium/client";

/** Adds a recipe's operations to a transaction and returns it. For an application's callback, see `addWrites`. */
export type TransactionBuilder<Results extends readonly unknown[]> = (tx: Transaction) => Transaction<Results>;

/**
 * Appends the operations of `build` to `prefix` and commits the transaction. The prefix holds the recipe's own
 * operations: a lock check, or the update of a marker node (see journal.ts). It is hidden from the results and from
 * error indexes.
 * @throws The error of the failing operation. Index 0 is the first operation of `build`, and prefix operations have
 *   negative indexes (-1 is the last).
 */
export async function commitWithPrefix<Results extends readonly unknown[]>(
  prefix: Transaction<readonly unknown[]>,
  build: TransactionBuilder<Results>,
  options?: CallOptions,
): Promise<Results> {
  const prefixSize = prefix.size;
  const transaction = build(prefix as Transaction);
  try {
    const results = await transaction.commit(options);
    return results.slice(prefixSize) as unknown as Results;
  } catch (error) {
    if (!(error instanceof RequestError) || error.index === undefined) throw error;
    throw withIndex(error, error.index - prefixSize);
  }
}

/** Returns a copy of the error with a different operation index. */
export function withIndex(error: RequestError, index: number): RequestError {
  const RequestErrorClass = error.constructor as typeof RequestError;
  const { code, op, path, cause, message } = error;
  // Keep the rest of the message, which describes the node and the remedy.
  const [, messageSuffix = ""] = message.split(" of a multi");
  return new RequestErrorClass(code, {
    op,
    path,
    index,
    cause,
    detail: `operation ${index} of a multi${messageSuffix}`,
  });
}
