import { type Data, NoAuthError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { copyAcl, type Deadline, parentOf, withDeadline } from "@vivarium/client/internal";
import { checkJournalOptions, JOURNAL_RETRIES, type JournalOptions } from "../core/journal.ts";
import { createParent, withParent } from "../core/parents.ts";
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
    checkJournalOptions(recipe, { acl, journalPath });
    this.#options = { acl: copyAcl(acl), journalPath };
  }

  /**
   * Runs `work` as a transaction, creating the parent of `path` if necessary. A commit with an unknown outcome is not
   * repeated, because it would overwrite what other clients have written since.
   */
  async write(
    op: string,
    path: string,
    options: WaitOptions,
    work: (tx: OptimisticTransaction) => unknown,
  ): Promise<void> {
    const zk = this.#zk;
    const parentOptions = { root: this.#root, acl: this.#options.acl };
    const parent = parentOf(path);
    await withDeadline(zk, options, { op, path }, (deadline) => {
      const workWithParent = async (tx: OptimisticTransaction): Promise<unknown> => {
        // The parent must exist before the commit, because it holds the marker that resolves a lost response.
        if ((await tx.get(path)) === null && (await isMissing(zk, parent, deadline))) {
          await createParent(zk, parent, parentOptions);
        }
        return work(tx);
      };
      const commit = (limits: WaitOptions) => transact(zk, workWithParent, { ...this.#options, ...limits });
      return deadline.retry((limits) => withParent(zk, parent, parentOptions, () => commit(limits)), JOURNAL_RETRIES);
    });
  }
}

async function isMissing(zk: ZooKeeper, path: string, deadline: Deadline): Promise<boolean> {
  try {
    return (await deadline.retry((limits) => zk.exists(path, limits))) === null;
  } catch (error) {
    // Only an existing node has an ACL.
    if (error instanceof NoAuthError) return false;
    throw error;
  }
}

/** Creates or overwrites a node. It does not decode the old data, so it can replace invalid data. */
export async function put(tx: OptimisticTransaction, path: string, data: Data): Promise<void> {
  if ((await tx.get(path)) === null) tx.create(path, data);
  else tx.setData(path, data);
}
