/**
 * Holds everybody back until somebody removes it. A node: while it is there, one waits. On one path with Curator's
 * DistributedBarrier and kazoo's Barrier.
 */
import { type ACL, NodeExistsError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { FOREVER, patiently, persist, persistIfThere, persistUnless } from "@vivarium/client/internal";
import { until } from "../core/until.ts";

export class Barrier {
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #acl: { acl?: ACL[] };

  constructor(zk: ZooKeeper, path: string, { acl }: { acl?: ACL[] } = {}) {
    this.#zk = zk;
    this.path = path;
    this.#acl = acl === undefined ? {} : { acl };
  }

  /** Puts it up; who waits from now on is held back. Once is enough, whoever does it. @throws NoAuthError */
  async set(): Promise<void> {
    const options = { makeParents: true, ...this.#acl, ...FOREVER };
    await persistUnless([NodeExistsError], () => this.#zk.create(this.path, null, options));
  }

  /** Lets everybody through. @throws NoAuthError, NotEmptyError */
  async remove(): Promise<void> {
    await persistIfThere(() => this.#zk.delete(this.path, FOREVER));
  }

  /** Resolves once the barrier is not there. @throws AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError */
  async wait(options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    await patiently(this.#zk, options, { op: "wait", path }, async (patience) => {
      // The server in use may not know yet of a barrier that somebody has just put up.
      await patience.wait(persist(() => this.#zk.sync(path, FOREVER)));
      await until(this.#zk, patience, async (now) => ((await now.data(path)) === null ? true : undefined));
    });
  }
}
