/** The node of a service that is no process of ours, or not always there: it stays until somebody takes it out. */
import type { Data, WaitOptions, ZooKeeper } from "@vivarium/client";
import { FOREVER, patiently, persist, persistIfThere } from "@vivarium/client/internal";
import { withParent } from "../core/container.ts";
import type { PersistentNode } from "../groups/persistent-node.ts";

/** What a registration needs of its node. */
export type KeptNode = Pick<PersistentNode, "close" | "ended"> & {
  set(data: Data, options?: WaitOptions): Promise<void>;
};

export class LastingNode implements KeptNode {
  /** Nothing ends it but `close`. */
  readonly ended = new Promise<void>(() => undefined);
  readonly #zk: ZooKeeper;
  readonly #path: string;

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk;
    this.#path = path;
  }

  /** Makes it, or changes what it says. @throws AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError */
  async set(data: Data, options: WaitOptions = {}): Promise<void> {
    const [zk, path] = [this.#zk, this.#path];
    const write = () => persist(() => zk.create(path, data, { orSet: true, ...FOREVER }));
    await patiently(zk, options, { op: "register", path }, (patience) =>
      patience.wait(withParent(zk, path.slice(0, path.lastIndexOf("/")), write)),
    );
  }

  async close(): Promise<void> {
    await persistIfThere(() => this.#zk.delete(this.#path, FOREVER));
  }
}
