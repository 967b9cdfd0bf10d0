import type { ZooKeeper } from "@vivarium/client";

/** Returns a function that lazily creates one instance per client, for state that all recipes on a client share. */
export function perClient<T>(create: (zk: ZooKeeper) => T): (zk: ZooKeeper) => T {
  const instances = new WeakMap<ZooKeeper, { readonly instance: T }>();
  return (zk) => {
    const entry = instances.get(zk) ?? { instance: create(zk) };
    instances.set(zk, entry);
    return entry.instance;
  };
}
