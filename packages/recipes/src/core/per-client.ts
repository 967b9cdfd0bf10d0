import type { ZooKeeper } from "@vivarium/client";

/** Returns a function that lazily creates one instance per client, for state that all recipes on a client share. */
export function perClient<T>(make: (zk: ZooKeeper) => T): (zk: ZooKeeper) => T {
  const made = new WeakMap<ZooKeeper, { readonly one: T }>();
  return (zk) => {
    const found = made.get(zk) ?? { one: make(zk) };
    made.set(zk, found);
    return found.one;
  };
}
