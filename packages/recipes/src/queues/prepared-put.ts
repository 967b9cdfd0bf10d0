import type { CreateResult, Data, Transaction } from "@vivarium/client";
import { chrootOf } from "@vivarium/client/internal";
import type { OptimisticTransaction } from "../transactions/optimistic-transaction.ts";
import { TransactionAttempt } from "../transactions/transaction-attempt.ts";
import type { EntryLabel } from "./entry-names.ts";
import type { EntryStore } from "./entry-store.ts";
import { checkValue } from "./queue-options.ts";

/**
 * A `put` that is ready to join a transaction, as returned by the `preparePut` method of a queue. The item is added if
 * and only if that transaction is applied.
 *
 * It holds no resources, and does not reserve capacity. Use it promptly: if the queue's node or its shard is deleted in
 * the meantime, the transaction fails with a `NoNodeError`.
 *
 * @example
 * const put = await new Queue(zk, "/queues/mail", { codec: text }).preparePut("hello");
 * await new Mutex(zk, "/locks/mail").run((lock) => lock.guard((tx) => put.addTo(tx).create("/greeted")));
 */
export class PreparedPut {
  readonly #store: EntryStore<unknown>;
  readonly #label: EntryLabel;
  readonly #body: Data;

  /** @internal */
  constructor(store: EntryStore<unknown>, label: EntryLabel, body: Data) {
    this.#store = store;
    this.#label = label;
    this.#body = body;
  }

  /**
   * Adds the creation of the item to a transaction of `zk.multi()`, `guard` or `done`, and returns that transaction.
   * Each call adds one operation.
   * @throws TypeError if the transaction belongs to a client with another chroot
   */
  addTo<Results extends readonly unknown[]>(tx: Transaction<Results>): Transaction<[...Results, CreateResult]>;
  /**
   * Adds the creation of the item to a transaction of `transact`, or to the claim of a `ClusterJob`.
   * @throws TypeError if the transaction belongs to a client with another chroot
   */
  addTo(tx: OptimisticTransaction): void;
  addTo(tx: Transaction | OptimisticTransaction): unknown {
    const { zk, acl } = this.#store.settings;
    const chroot = tx instanceof TransactionAttempt ? tx.chrootPath : chrootOf(tx);
    checkValue("addTo: tx", tx, chroot !== undefined, "a transaction, as in lock.guard((tx) => put.addTo(tx))");
    const expected = `'${zk.chrootPath}'; create the queue with the client that commits the transaction`;
    checkValue("addTo: the chroot of the transaction", chroot, chroot === zk.chrootPath, expected);
    this.#store.create(tx, this.#label, this.#body, acl);
    return tx instanceof TransactionAttempt ? undefined : tx;
  }
}
