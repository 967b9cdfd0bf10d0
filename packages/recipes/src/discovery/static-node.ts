import type { Data, WaitOptions, ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryIgnoringNoNode, retryOnConnectionLoss, withDeadline } from "@vivarium/client/internal";
import { withParent } from "../core/parents.ts";
import type { PersistentNode } from "../groups/persistent-node.ts";

/** The node operations that a registration needs. */
export type RegistrationNode = Pick<PersistentNode, "close" | "ended"> & {
  set(data: Data, options?: WaitOptions): Promise<void>;
};

/** The node of a STATIC or PERMANENT service instance. It outlives the session and remains until it is deleted. */
export class StaticNode implements RegistrationNode {
  /** Never settles, because the node needs no maintenance. */
  readonly ended = new Promise<void>(() => undefined);
  readonly #zk: ZooKeeper;
  readonly #path: string;

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk;
    this.#path = path;
  }

  /**
   * Creates the node or updates its data.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError
   */
  async set(data: Data, options: WaitOptions = {}): Promise<void> {
    const [zk, path] = [this.#zk, this.#path];
    const write = () => retryOnConnectionLoss(() => zk.create(path, data, { orSet: true, ...NO_TIMEOUT }));
    await withDeadline(zk, options, { op: "register", path }, (deadline) =>
      deadline.wait(withParent(zk, path.slice(0, path.lastIndexOf("/")), {}, write)),
    );
  }

  async close(): Promise<void> {
    await retryIgnoringNoNode(() => this.#zk.delete(this.#path, NO_TIMEOUT));
  }
}
