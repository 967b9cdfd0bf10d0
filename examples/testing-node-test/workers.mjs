// The code under test: a registry of live workers.
import { CreateMode } from "@vivarium/client";

/**
 * Registers a worker under /workers for the lifetime of its session. With `protected`, a lost response makes the client
 * look for the node instead of creating a second one.
 * @param {import("@vivarium/client").ZooKeeper} zk
 * @param {string} name
 */
export async function register(zk, name) {
  const { path } = await zk.create(`/workers/${name}-`, null, {
    mode: CreateMode.EPHEMERAL_SEQUENTIAL,
    protected: true,
  });
  return path;
}

/**
 * Returns the sorted names of the live workers.
 * @param {import("@vivarium/client").ZooKeeper} zk
 */
export async function workers(zk) {
  const { children } = await zk.getChildren("/workers");
  return children.map((child) => child.replace(/^_c_.{36}-/, "").replace(/-\d{10}$/, "")).sort();
}
