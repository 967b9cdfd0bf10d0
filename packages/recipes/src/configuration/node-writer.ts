import type { Data, WaitOptions, ZooKeeper } from "@vivarium/client";
import { REPORT_QUOTA, withDeadline } from "@vivarium/client/internal";
import { checkJournalOptions, type JournalOptions } from "../core/journal.ts";
import { parentOf, withParent } from "../core/parents.ts";
import { type OptimisticTransaction, transact } from "../transactions/transact.ts";

/** Writes the nodes of a configuration or of feature flags. */
export class NodeWriter {
  readonly #zk: ZooKeeper;
  readonly #root: string;
  readonly #options: JournalOptions;

  /**
   * @param root The recipe's path.
   * @throws TypeError if an option is invalid
   */
  constructor(recipe: string, zk: ZooKeeper, root: string, { acl, journalPath }: JournalOptions) {
    this.#zk = zk;
    this.#root = root;
    this.#options = { acl, journalPath };
    checkJournalOptions(recipe, this.#options);
  }

  /**
   * Runs `work` as a transaction, creating the parent of `path` if necessary. If the session is replaced while the commit
   * is in flight, `work` runs again, so it must be idempotent.
   */
  async write(
    op: string,
    path: string,
    options: WaitOptions,
    work: (tx: OptimisticTransaction) => unknown,
  ): Promise<void> {
    const zk = this.#zk;
    const parentOptions = { root: this.#root, acl: this.#options.acl };
    const commit = (limits: WaitOptions): Promise<unknown> => transact(zk, work, { ...this.#options, ...limits });
    await withDeadline(zk, options, { op, path }, (deadline) =>
      deadline.retry((limits) => withParent(zk, parentOf(path), parentOptions, () => commit(limits)), REPORT_QUOTA),
    );
  }
}

/** Creates or overwrites a node. It does not decode the old data, so it can replace invalid data. */
export async function put(tx: OptimisticTransaction, path: string, data: Data): Promise<void> {
  if ((await tx.get(path)) === null) tx.create(path, data);
  else tx.set(path, data);
}
