import { until } from "@vivarium/test-support/processes";

/** A session whose watches must last through a scenario. It watches the nodes that a load generator creates. */
export class Watcher {
  /** @type {import("@vivarium/client").ZooKeeper} */
  #zk;
  #root;
  /** The iteration of the last create that the watch reported. Undefined at the start and after a gap. */
  #lastIteration;
  creates = 0;
  gaps = 0;
  /** @type {string[]} */
  problems = [];

  /**
   * @param {import("@vivarium/client").ZooKeeper} zk
   * @param {string} root the root path of a load generator
   */
  static async start(zk, root) {
    const watcher = new Watcher();
    watcher.#zk = zk;
    watcher.#root = root;
    await zk.addWatch(root, { recursive: true, listener: (event) => watcher.#onEvent(event) });
    return watcher;
  }

  #onEvent({ type, path }) {
    if (type === "lost") this.problems.push("the persistent watch was lost");
    if (type === "gap") {
      this.gaps++;
      this.#lastIteration = undefined;
    }
    if (type !== "created") return;
    const iteration = Number(path.slice(`${this.#root}/n-`.length));
    if (this.#lastIteration !== undefined && iteration !== this.#lastIteration + 5)
      this.problems.push(`the watch reported ${path} after n-${this.#lastIteration}, without a gap event`);
    this.#lastIteration = iteration;
    this.creates++;
  }

  /**
   * Sets a one-time watch on a missing node.
   * @returns a function that creates the node, and resolves once both watches have reported a new event
   */
  async watchOnce(path) {
    const events = [];
    await this.#zk.exists(path, { watch: ({ type }) => events.push(type) });
    return async () => {
      const { creates } = this;
      await this.#zk.create(path, "", { idempotent: true });
      await until(`the one-time watch on ${path}`, () => events.length > 0);
      if (events.join() !== "created") this.problems.push(`the watch on ${path} reported ${events}, expected created`);
      await until(`the persistent watch on ${this.#root}`, () => this.creates > creates);
    };
  }
}
