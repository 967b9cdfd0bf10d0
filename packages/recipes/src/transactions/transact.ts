/**
 * Reads, decides and writes as one step (software transactional memory, as etcd's clients have it):
 *
 *   await transact(zk, async (tx) => {
 *     const from = await tx.get("/accounts/alice");
 *     tx.set("/accounts/alice", …);
 *     tx.set("/accounts/bob", …);
 *   });
 *
 * Writes wait until the function has ended. Then one multi makes them all, with a check of every node that was read; if one
 * has changed since, the function runs again. It must have no other effects.
 *
 * This is a recipe and no method of the client, because it is made of the client's operations alone and decides how to go on
 * after a conflict, which no single call does.
 */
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
import { FOREVER, type Patience, patiently, persist } from "@vivarium/client/internal";
import { RecipeError } from "../core/errors.ts";
import { journalOf } from "../core/journal.ts";

const LOOK_AGAIN_MS = 10;

/** One operation of the multi; a conflict there means that something read has changed. */
interface Step {
  readonly path: string;
  readonly add: (tx: Transaction) => unknown;
  readonly isCheck: boolean;
}

export class OptimisticTransaction {
  readonly #zk: ZooKeeper;
  readonly #patience: Patience;
  readonly #reads = new Map<string, Promise<GetDataResult | null>>();
  readonly #checks: Step[] = [];
  readonly #writes: Step[] = [];
  /** Nodes that were read, and when the first of them was. */
  readonly #seen = new Map<string, Stat>();
  #seenAtMs = 0;

  /** @internal */
  constructor(zk: ZooKeeper, patience: Patience) {
    this.#zk = zk;
    this.#patience = patience;
  }

  /** The node as it was before this transaction, null when there is none. It must still be so when the writes are made. */
  get(path: string): Promise<GetDataResult | null> {
    let reading = this.#reads.get(path);
    if (reading === undefined) {
      reading = this.#patience.wait(this.#read(path));
      this.#reads.set(path, reading);
    }
    return reading;
  }

  async #read(path: string): Promise<GetDataResult | null> {
    try {
      const found = await persist(() => this.#zk.getData(path, FOREVER));
      const { version } = found.stat;
      if (this.#seen.size === 0) this.#seenAtMs = this.#zk.ports.clock.monotonicMs();
      this.#seen.set(path, found.stat);
      // For a server -1 means any version.
      if (version === -1)
        throw new RecipeError(path, `${path} has version -1, which cannot be checked: set its data once`);
      this.#checks.push({ path, isCheck: true, add: (tx) => tx.check(path, { version }) });
      return found;
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
      await this.#checkMissing(path);
      return null;
    }
  }

  /** There is no check for a missing node, but what can be created was not there. */
  async #checkMissing(path: string): Promise<void> {
    const parent = path.slice(0, path.lastIndexOf("/")) || "/";
    if (parent !== "/" && (await persist(() => this.#zk.exists(parent, FOREVER))) === null) {
      await this.#checkMissing(parent);
      return;
    }
    this.#checks.push({ path, isCheck: true, add: (tx) => tx.create(path) });
    this.#checks.push({ path, isCheck: true, add: (tx) => tx.delete(path) });
  }

  create(path: string, data: Data = null, options: MultiCreateOptions = {}): void {
    this.#writes.push({ path, isCheck: false, add: (tx) => tx.create(path, data, options) });
  }

  set(path: string, data: Data): void {
    // Behind -2 comes -1, which for a server means any: such a node is written twice, and comes to 0.
    for (let left = this.#seen.get(path)?.version === -2 ? 2 : 1; left > 0; left--) {
      this.#writes.push({ path, isCheck: false, add: (tx) => tx.setData(path, data) });
    }
  }

  delete(path: string): void {
    this.#writes.push({ path, isCheck: false, add: (tx) => tx.delete(path) });
  }

  /**
   * Whether a node that was read has been replaced by another one. Servers compare versions, which may be the same; so if `work` took its
   * time we look ourselves.
   */
  async #wereMadeAgain(): Promise<boolean> {
    const zk = this.#zk;
    if (zk.ports.clock.monotonicMs() - this.#seenAtMs < LOOK_AGAIN_MS) return false;
    const seen = [...this.#seen];
    const now = await Promise.all(seen.map(([path]) => persist(() => zk.exists(path, FOREVER))));
    return seen.some(([, { czxid }], at) => now[at]?.czxid !== czxid);
  }

  /** True when it was made, false when something has changed since it was read. @internal */
  async commit(): Promise<boolean> {
    await Promise.all(this.#reads.values());
    const steps = [...this.#checks, ...this.#writes];
    if (steps.length === 0) return true;
    if (await this.#patience.wait(this.#wereMadeAgain())) return false;
    const made = journalOf(this.#zk).commit((tx) => {
      for (const { add } of steps) add(tx);
      return tx;
    });
    try {
      await this.#patience.wait(made);
      return true;
    } catch (error) {
      const hasChanged =
        error instanceof BadVersionError || error instanceof NoNodeError || error instanceof NodeExistsError;
      if (hasChanged && error.index !== undefined && steps[error.index]?.isCheck === true) return false;
      throw error;
    }
  }
}

/** After a conflict somebody else was through, so this is only for fairness. */
const LONGEST_PAUSE_MS = 50;

/**
 * @param work may run more than once. What it returns is returned.
 * @throws what `work` throws; the error of a write that cannot be made; AbortError and RequestTimeoutError, after which the
 *   writes may still be made
 */
export function transact<T>(
  zk: ZooKeeper,
  work: (tx: OptimisticTransaction) => T | Promise<T>,
  options: WaitOptions = {},
): Promise<T> {
  return patiently(zk, options, { op: "transact", path: "/" }, async (patience) => {
    for (let conflicts = 0; ; conflicts++) {
      patience.check();
      const tx = new OptimisticTransaction(zk, patience);
      const result = await work(tx);
      if (await tx.commit()) return result;
      // The server in use may be behind the one that saw the change.
      await patience.wait(persist(() => zk.sync("/", FOREVER)));
      await patience.sleep(zk.ports.random.int(Math.min(LONGEST_PAUSE_MS, 2 ** Math.min(conflicts, 10))));
    }
  });
}
