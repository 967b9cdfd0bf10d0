import { type ACL, NodeExistsError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import {
  NO_TIMEOUT,
  retryIgnoring,
  retryIgnoringNoNode,
  retryOnConnectionLoss,
  withDeadline,
} from "@vivarium/client/internal";
import { until } from "../core/until.ts";

/**
 * A distributed barrier. Callers of {@link Barrier.wait} block for as long as the barrier node exists.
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
  readonly #acl: { acl?: ACL[] };

  /** Sends no request. `acl` is the ACL of the barrier node; the default is the client's. */
  constructor(zk: ZooKeeper, path: string, { acl }: { acl?: ACL[] } = {}) {
    this.#zk = zk;
    this.path = path;
    this.#acl = acl === undefined ? {} : { acl };
  }

  /**
   * Sets the barrier by creating its node. Does nothing if it is already set.
   * @throws NoAuthError
   */
  async set(): Promise<void> {
    const options = { makeParents: true, ...this.#acl, ...NO_TIMEOUT };
    await retryIgnoring([NodeExistsError], () => this.#zk.create(this.path, null, options));
  }

  /**
   * Removes the barrier, which unblocks all waiters. Does nothing if it is not set.
   * @throws NoAuthError, NotEmptyError
   */
  async remove(): Promise<void> {
    await retryIgnoringNoNode(() => this.#zk.delete(this.path, NO_TIMEOUT));
  }

  /**
   * Waits until the barrier node does not exist.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError
   */
  async wait(options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    await withDeadline(this.#zk, options, { op: "wait", path }, async (deadline) => {
      // The connected server may lag behind and not yet know of a barrier that was just set.
      await deadline.wait(retryOnConnectionLoss(() => this.#zk.sync(path, NO_TIMEOUT)));
      await until(this.#zk, deadline, async (reader) => ((await reader.data(path)) === null ? true : undefined));
    });
  }
}
