/** If the reads are older than this at commit time, check that the nodes were not deleted and re-created. */
import {
  BadVersionError,
  type Data,
  type GetDataResult,
  type MultiCreateOptions,
  NodeExistsError,
  NoNodeError,
  type Stat,
  type Transaction,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { type Deadline, NO_TIMEOUT, retryOnConnectionLoss, withDeadline } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { journalOf } from "../core/journal.ts";

const RECHECK_AFTER_MS = 10;

/** One operation of the multi. If a check fails, a node that was read has changed. */
interface Step {
  readonly path: string;
  readonly add: (tx: Transaction) => unknown;
  readonly isCheck: boolean;
}

/**
 * The reads and buffered writes of one attempt of {@link transact}.
 *
 * @example
 * await transact(zk, async (tx) => {
 *   if ((await tx.get("/owner")) === null) tx.create("/owner", "worker-1");
 * });
 */
export class OptimisticTransaction {
  readonly #zk: ZooKeeper;
  readonly #deadline: Deadline;
  readonly #reads = new Map<string, Promise<GetDataResult | null>>();
  readonly #checks: Step[] = [];
  readonly #writes: Step[] = [];
  /** The Stat of each node that was read. #firstReadAtMs is the time of the first read. */
  readonly #statsByPath = new Map<string, Stat>();
  #firstReadAtMs = 0;

  /** @internal */
  constructor(zk: ZooKeeper, deadline: Deadline) {
    this.#zk = zk;
    this.#deadline = deadline;
  }

  /**
   * Reads a node, or returns null if it does not exist. The result does not include this transaction's writes. The
   * commit succeeds only if the node is still unchanged.
   */
  get(path: string): Promise<GetDataResult | null> {
    let reading = this.#reads.get(path);
    if (reading === undefined) {
      reading = this.#deadline.wait(this.#read(path));
      this.#reads.set(path, reading);
    }
    return reading;
  }

  async #read(path: string): Promise<GetDataResult | null> {
    try {
      const node = await retryOnConnectionLoss(() => this.#zk.getData(path, NO_TIMEOUT));
      const { version } = node.stat;
      if (this.#statsByPath.size === 0) this.#firstReadAtMs = this.#zk.environment.clock.monotonicMs();
      this.#statsByPath.set(path, node.stat);
      // The server treats version -1 as "any version".
      if (version === -1)
        throw new RecipeError(path, `${path} has version -1, which cannot be checked: set its data once`);
      this.#checks.push({ path, isCheck: true, add: (tx) => tx.check(path, { version }) });
      return node;
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
      await this.#checkMissing(path);
      return null;
    }
  }

  /**
   * Makes the transaction fail if the node exists. ZooKeeper has no such check, so the transaction creates and deletes
   * the node instead.
   */
  async #checkMissing(path: string): Promise<void> {
    const parent = path.slice(0, path.lastIndexOf("/")) || "/";
    if (parent !== "/" && (await retryOnConnectionLoss(() => this.#zk.exists(parent, NO_TIMEOUT))) === null) {
      await this.#checkMissing(parent);
      return;
    }
    this.#checks.push({ path, isCheck: true, add: (tx) => tx.create(path) });
    this.#checks.push({ path, isCheck: true, add: (tx) => tx.delete(path) });
  }

  /** Adds the creation of a node to the transaction. */
  create(path: string, data: Data = null, options: MultiCreateOptions = {}): void {
    this.#writes.push({ path, isCheck: false, add: (tx) => tx.create(path, data, options) });
  }

  /** Adds a write of a node's data to the transaction. */
  set(path: string, data: Data): void {
    // A write at version -2 would produce -1, which means "any version". Write twice to skip to 0.
    for (let left = this.#statsByPath.get(path)?.version === -2 ? 2 : 1; left > 0; left--) {
      this.#writes.push({ path, isCheck: false, add: (tx) => tx.setData(path, data) });
    }
  }

  /** Adds the deletion of a node to the transaction. */
  delete(path: string): void {
    this.#writes.push({ path, isCheck: false, add: (tx) => tx.delete(path) });
  }

  /**
   * Whether a node that was read has been deleted and re-created. The server checks only versions, which may match, so
   * this compares czxids if the reads are not recent.
   */
  async #wasAnyRecreated(): Promise<boolean> {
    const zk = this.#zk;
    if (zk.environment.clock.monotonicMs() - this.#firstReadAtMs < RECHECK_AFTER_MS) return false;
    const readStats = [...this.#statsByPath];
    const currentStats = await Promise.all(
      readStats.map(([path]) => retryOnConnectionLoss(() => zk.exists(path, NO_TIMEOUT))),
    );
    return readStats.some(([, { czxid }], at) => currentStats[at]?.czxid !== czxid);
  }

  /** Commits the transaction. Returns false if a node has changed since it was read. @internal */
  async commit(): Promise<boolean> {
    await Promise.all(this.#reads.values());
    const steps = [...this.#checks, ...this.#writes];
    if (steps.length === 0) return true;
    if (await this.#deadline.wait(this.#wasAnyRecreated())) return false;
    const committed = journalOf(this.#zk).commit((tx) => {
      for (const { add } of steps) add(tx);
      return tx;
    });
    try {
      await this.#deadline.wait(committed);
      return true;
    } catch (error) {
      const hasChanged =
        error instanceof BadVersionError || error instanceof NoNodeError || error instanceof NodeExistsError;
      if (hasChanged && error.index !== undefined && steps[error.index]?.isCheck === true) return false;
      throw error;
    }
  }
}

/** The maximum backoff. A conflict means that another client made progress, so backoff only serves fairness. */
const MAX_BACKOFF_MS = 50;

/**
 * Runs a read-modify-write function as an optimistic transaction, like the software transactional memory in etcd's
 * clients.
 *
 * Writes are buffered until `work` returns. They are then committed in one multi that checks every node read. If one of
 * those nodes has changed, `work` runs again.
 *
 * @param work May run more than once, so it must have no other side effects.
 * @returns The result of `work`.
 * @throws The error of `work` or of a failing write.
 * @throws AbortError or RequestTimeoutError; the writes may still be applied
 * @example
 * await transact(zk, async (tx) => {
 *   const balance = Number((await tx.get("/accounts/alice"))?.data);
 *   tx.set("/accounts/alice", String(balance - 10));
 *   tx.create("/payments/17", "10");
 * });
 */
export function transact<T>(
  zk: ZooKeeper,
  work: (tx: OptimisticTransaction) => T | Promise<T>,
  options: WaitOptions = {},
): Promise<T> {
  return withDeadline(zk, options, { op: "transact", path: "/" }, async (deadline) => {
    for (let conflicts = 0; ; conflicts++) {
      deadline.check();
      const tx = new OptimisticTransaction(zk, deadline);
      const result = await work(tx);
      if (await tx.commit()) return result;
      // The connected server may lag behind the one that detected the conflict.
      await deadline.wait(retryOnConnectionLoss(() => zk.sync("/", NO_TIMEOUT)));
      await deadline.sleep(zk.environment.random.int(Math.min(MAX_BACKOFF_MS, 2 ** Math.min(conflicts, 10))));
    }
  });
}
