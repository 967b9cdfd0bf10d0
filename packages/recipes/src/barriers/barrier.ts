import {
  type ACL,
  type CallOptions,
  NodeExistsError,
  NoNodeError,
  type Stat,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { checkOptions, type OptionNames, withDeadline } from "@vivarium/client/internal";
import { checkAcl, checkRecipeArguments } from "../core/arguments.ts";
import { aclOption, checkChroot, parentOf, withParent } from "../core/parents.ts";
import { until } from "../core/until.ts";

/** Options for {@link Barrier}. */
export interface BarrierOptions {
  /** The ACL of the barrier node. Missing ancestors get the client's `defaultAcl`, which is also the default here. */
  acl?: ACL[] | undefined;
}

const OPTIONS: OptionNames<BarrierOptions> = { acl: true };

/**
 * A distributed barrier. Callers of {@link Barrier.wait} block until the barrier node is deleted.
 *
 * Compatible with Curator's `DistributedBarrier` and kazoo's `Barrier` on the same path.
 *
 * @example
 * const barrier = new Barrier(zk, "/barriers/maintenance");
 * await barrier.set();
 * const waiting = barrier.wait({ timeoutMs: 60_000 });
 * await barrier.remove();
 * await waiting;
 */
export class Barrier {
  /** The path of the barrier node. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #acl: ACL[] | undefined;

  /**
   * Sends no request.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: BarrierOptions = {}) {
    checkRecipeArguments("Barrier", zk, path);
    checkOptions("Barrier", options, OPTIONS);
    checkAcl("Barrier", options.acl);
    if (path === "/") throw new TypeError('Barrier: the root cannot be a barrier; use a path such as "/barrier"');
    this.#zk = zk;
    this.path = path;
    this.#acl = options.acl;
  }

  /**
   * Sets the barrier by creating its node. Does nothing if it is already set.
   * @throws NoAuthError, MissingChrootError
   * @throws AbortError, RequestTimeoutError or SessionExpiredError; `mayHaveHappened` is set if the write was in flight
   */
  set(options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    const create = async (limits: CallOptions): Promise<void> => {
      try {
        await this.#zk.create(path, null, { ...aclOption(this.#acl), ...limits });
      } catch (error) {
        if (!(error instanceof NodeExistsError)) throw error;
      }
    };
    return withDeadline(this.#zk, options, { op: "set", path }, (deadline) =>
      deadline.retry((limits) => withParent(this.#zk, parentOf(path), {}, () => create(limits))),
    );
  }

  /**
   * Removes the barrier, which unblocks all waiters. Does nothing if it is not set.
   * @throws NoAuthError, NotEmptyError, MissingChrootError
   * @throws AbortError, RequestTimeoutError or SessionExpiredError; `mayHaveHappened` is set if the write was in flight
   */
  remove(options: WaitOptions = {}): Promise<void> {
    const zk = this.#zk;
    const { path } = this;
    /** The barrier that this call removes. A retry must not remove one that was set after the first attempt. */
    let target: Stat | null | undefined;
    return withDeadline(zk, options, { op: "remove", path }, (deadline) =>
      deadline.retry(async (limits) => {
        if (target !== undefined && (await this.#read(limits))?.czxid !== target?.czxid) return;
        // The read is pipelined with the delete. If it fails, the delete reports the error that matters.
        const [read, deleted] = await Promise.allSettled([this.#read(limits), zk.delete(path, limits)]);
        if (read.status === "fulfilled") target = read.value;
        if (deleted.status === "fulfilled") return;
        if (!(deleted.reason instanceof NoNodeError)) throw deleted.reason;
        await checkChroot(zk);
      }),
    );
  }

  /**
   * Waits until the barrier is removed, even if it is set again immediately. Resolves at once if it is not set.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError, MissingChrootError
   */
  wait(options: WaitOptions = {}): Promise<void> {
    const zk = this.#zk;
    const { path } = this;
    return withDeadline(zk, options, { op: "wait", path }, async (deadline) => {
      const barrier = await deadline.retry((limits) => this.#read(limits));
      if (barrier === null) return deadline.retry(() => checkChroot(zk));
      await until(zk, deadline, async (reader) =>
        (await reader.data(path))?.stat.czxid === barrier.czxid ? undefined : true,
      );
    });
  }

  /** Reads the barrier node after a sync, because the connected server may not yet know of a recent change. */
  async #read(limits: CallOptions): Promise<Stat | null> {
    const [, stat] = await Promise.all([this.#zk.sync(this.path, limits), this.#zk.exists(this.path, limits)]);
    return stat;
  }
}
