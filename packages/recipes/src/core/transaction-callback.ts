import type { Transaction } from "@vivarium/client";
import { allowCommit, chrootOf } from "@vivarium/client/internal";
import { discardIfPromise } from "./arguments.ts";

/**
 * The callback of `guard` and `done`, which adds writes to a transaction. It must be synchronous and must not commit.
 * It may add nothing, and may return anything except a promise or another transaction.
 *
 * @example
 * const lock = await new Mutex(zk, "/locks/report").acquire();
 * const [stat] = await lock.guard((tx) => tx.setData("/report", "final"));
 * await lock.guard((tx) => {
 *   if (stat.version > 0) tx.delete("/draft");
 * });
 */
export type TransactionCallback<Returned = unknown> = (
  tx: Transaction,
) => Exclude<Returned, { then(...args: never[]): unknown }>;

/** The results of the writes of a {@link TransactionCallback}. They have types if the callback returns its transaction. */
export type TransactionResults<Returned> = Returned extends Transaction<infer Results> ? Results : unknown[];

const EXAMPLE = 'as in (tx) => tx.setData("/report", data)';

/**
 * Calls an application's callback with `tx`, and returns `tx`.
 * @throws TypeError if the callback breaks the rule of {@link TransactionCallback}. `tx` can then never be committed.
 */
export function addWrites(method: string, tx: Transaction, build: (tx: Transaction) => unknown): Transaction {
  allowCommit(tx, false);
  const returned = build(tx);
  if (discardIfPromise(returned)) {
    throw new TypeError(`${method}: build returned a promise; it must be synchronous and must not commit, ${EXAMPLE}`);
  }
  if (returned !== tx && chrootOf(returned) !== undefined) {
    throw new TypeError(`${method}: build returned another transaction; it must use the one it receives, ${EXAMPLE}`);
  }
  allowCommit(tx, true);
  return tx;
}
