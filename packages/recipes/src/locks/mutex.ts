import type { ZooKeeper } from "@vivarium/client";
import { checkOptions } from "@vivarium/client/internal";
import {
  LOCK_OPTIONS,
  LockInternals,
  type LockMode,
  type LockOptions,
  nearestPredecessor,
  type RecipeNames,
} from "../locking/index.ts";
import { FairLock } from "./fair-lock.ts";

export const MUTEX_NAMES: RecipeNames<"lock"> = {
  curator: { lock: "lock-" },
  kazoo: { lock: "__lock__" },
  zookeeper: { lock: "-" },
  go: { lock: "lock-" },
};

export const EXCLUSIVE: LockMode<"lock"> = { kind: "lock", rule: nearestPredecessor(() => true) };

/**
 * A fair distributed lock. Waiters acquire it in FIFO order, and it is released if the holder's session expires.
 *
 * A holder can lose the lock during a long pause or a network partition. Protect writes to ZooKeeper with
 * `lock.guard()`, and pass `lock.token` to other systems as a fencing token.
 *
 * One instance serves any number of callers, and each acquisition returns a separate handle. For reentrancy, pass the
 * held handle: `acquire({ within: lock })`.
 *
 * Compatible with Curator's `InterProcessMutex`, kazoo's `Lock`, ZooKeeper's `WriteLock` and go-zookeeper's `Lock` on
 * the same path; see {@link LockOptions.format}.
 *
 * @example
 * const mutex = new Mutex(zk, "/locks/report");
 * await mutex.run((lock) => lock.guard((tx) => tx.setData("/report", "done")), { timeoutMs: 5000 });
 */
export class Mutex extends FairLock<"lock"> {
  /**
   * Sends no request. The node at `path` is created on demand. It is a container, which the server deletes when it is
   * unused, except in the formats "kazoo" and "zookeeper", whose libraries need a persistent node.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: LockOptions = {}) {
    checkOptions("Mutex", options, LOCK_OPTIONS);
    super(new LockInternals(zk, path, MUTEX_NAMES, { ...options, recipe: "Mutex" }), EXCLUSIVE);
  }
}
