import type { Data, WaitOptions, ZooKeeper } from "@vivarium/client";
import { FOREVER, patiently, persist, persistIfThere } from "@vivarium/client/internal";
import { withParent } from "../core/container.ts";
import type { PersistentNode } from "../groups/persistent-node.ts";

/** The node operations that a registration needs. */
export type KeptNode = Pick<PersistentNode, "close" | "ended"> & {
  set(data: Data, options?: WaitOptions): Promise<void>;
};

/** The node of a STATIC or PERMANENT service instance. It outlives the session and remains until it is deleted. */
export class LastingNode implements KeptNode {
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
    const write = () => persist(() => zk.create(path, data, { orSet: true, ...FOREVER }));
    await patiently(zk, options, { op: "register", path }, (deadline) =>
      deadline.wait(withParent(zk, path.slice(0, path.lastIndexOf("/")), write)),
    );
  }

  async close(): Promise<void> {
    await persistIfThere(() => this.#zk.delete(this.#path, FOREVER));
  }
}
