import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryIgnoringNoNode } from "@vivarium/client/internal";
import type { Contender } from "../core/contender.ts";
import { RecipeError } from "../core/errors.ts";
import type { LockHandle } from "../core/lock-handle.ts";
import { LockInternals, type LockOptions } from "../core/lock-internals.ts";
import { compareSequence, type Member, type RecipeNames } from "../core/node-names.ts";
import { Lock } from "./lock.ts";
import { Mutex } from "./mutex.ts";

const NAMES: RecipeNames<"lease"> = { curator: { lease: "lease-" } };

/** Options for {@link Semaphore}. */
export interface SemaphoreOptions extends LockOptions {
  /** The maximum number of leases, at least 1. All processes must use the same value. */
  limit: number;
}

/**
 * The semaphore's limit differs from the limit stored in ZooKeeper.
 *
 * @example
 * try {
 *   await new Semaphore(zk, "/pool", { limit: 3 }).run(() => console.log("acquired"));
 * } catch (error) {
 *   if (!(error instanceof LimitMismatchError)) throw error;
 *   console.error(error.message);
 * }
 */
export class LimitMismatchError extends RecipeError {}

/**
 * A distributed counting semaphore that grants up to `limit` leases at a time.
 *
 * ```text
 * /pool/locks/_c_…-lock-N      a mutex that orders the waiters
 * /pool/leases/_c_…-lease-N    the first `limit` nodes hold a lease, and the next one waits
 * ```
 *
 * Only the mutex holder watches the leases, so a release wakes one waiter. The limit is stored in the `leases` node
 * when that is created, and a client with a different limit fails with {@link LimitMismatchError}.
 *
 * Compatible with Curator's `InterProcessSemaphoreV2` on the same path.
 *
 * @example
 * const pool = new Semaphore(zk, "/pool", { limit: 3 });
 * await pool.run(() => console.log("holding one of three leases"));
 */
export class Semaphore extends Lock {
  /** The maximum number of leases. */
  readonly limit: number;
  readonly #mutex: Mutex;
  readonly #leases: LockInternals<"lease">;

  /**
   * Sends no request.
   * @throws TypeError if `limit` is not a positive integer
   */
  constructor(zk: ZooKeeper, path: string, { limit, ...options }: SemaphoreOptions) {
    super();
    if (!(Number.isSafeInteger(limit) && limit > 0)) throw new TypeError(`limit is ${limit}; it must be 1 or more`);
    this.limit = limit;
    this.#mutex = new Mutex(zk, `${path}/locks`, options);
    this.#leases = new LockInternals(zk, `${path}/leases`, NAMES, { ...options, parentData: String(limit) });
  }

  /** Acquires a lease. `tryAcquire` also returns null while another client is in the middle of acquiring one. */
  protected async take(options: WaitOptions = {}, waits: boolean): Promise<LockHandle | null> {
    const { clock } = this.#leases.queue.zk.environment;
    const endMs = clock.monotonicMs() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
    const lock = await (waits ? this.#mutex.acquire(options) : this.#mutex.tryAcquire(options));
    if (lock === null) return null;
    try {
      await this.#checkLimit();
      const rule = (members: readonly Member<"lease">[], own: Member<"lease">) =>
        members.filter((member) => compareSequence(member, own) < 0).length < this.limit ? null : "anyChange";
      const remainingOptions = { ...options, timeoutMs: endMs - clock.monotonicMs() };
      return await this.#leases.enter({ kind: "lease", rule }, remainingOptions, waits);
    } finally {
      await lock.release();
    }
  }

  /** Checks the stored limit. Curator stores none, so an empty node is accepted. */
  async #checkLimit(): Promise<void> {
    const { zk, path } = this.#leases.queue;
    const data = (await retryIgnoringNoNode(() => zk.getData(path, NO_TIMEOUT)))?.data?.toString() ?? "";
    if (!/^\d+$/.test(data) || Number(data) === this.limit) return;
    const remedy = `use the same limit everywhere, or write "${this.limit}" into ${path} to change it for all clients`;
    throw new LimitMismatchError(
      path,
      `${path} has a limit of ${data} leases, but this semaphore was created with ${this.limit}: ${remedy}`,
    );
  }

  /** Returns the lease holders, oldest first. The last entry may be a client that is still acquiring its lease. */
  async holders(): Promise<Contender[]> {
    return (await this.#leases.contenders()).slice(0, this.limit);
  }
}
