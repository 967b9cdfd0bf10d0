import type { ZooKeeper } from "@vivarium/client";
import { nearestPredecessor } from "../core/acquire.ts";
import { LockInternals, type LockOptions } from "../core/lock-internals.ts";
import type { RecipeNames } from "../core/node-names.ts";
import { FairLock } from "./fair-lock.ts";

const NAMES: RecipeNames<"lock"> = {
  curator: { lock: "lock-" },
  kazoo: { lock: "__lock__" },
  zookeeper: { lock: "-" },
  go: { lock: "lock-" },
};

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
   * Sends no request. The node at `path` is created on demand as a container, which the server deletes when it is
   * unused.
   */
  constructor(zk: ZooKeeper, path: string, options: LockOptions = {}) {
    super(new LockInternals(zk, path, NAMES, options), { kind: "lock", rule: nearestPredecessor(() => true) });
  }
}
