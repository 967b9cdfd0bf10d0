import { NoAuthError, type ZooKeeper } from "@vivarium/client";
import { ForeignNodeError } from "../core/errors.ts";
import { mapKeyOf } from "../core/hash.ts";
import { semaphoreMutexOf } from "../locks/holder-count.ts";
import {
  type InspectedLock,
  type InspectLocksOptions,
  inspectLocks,
  type LockReport,
  reportOf,
} from "../locks/inspect-locks.ts";
import { leasesAround } from "./contender-views.ts";

/**
 * Inspects the paths that a search has found. Either part of a semaphore stands for all of it. The report omits a path
 * whose children are no lock nodes. It also omits a lock that the caller may not read, and is then incomplete.
 */
export async function inspectFoundLocks(
  zk: ZooKeeper,
  found: readonly string[],
  options: InspectLocksOptions,
): Promise<LockReport & { readonly isComplete: boolean }> {
  const paths = new Map<string, string>();
  for (const path of found) {
    const leases = await leasesAround(zk, path);
    for (const part of leases === undefined ? [path] : [leases, semaphoreMutexOf(leases)])
      paths.set(mapKeyOf(part), part);
  }
  const locks: InspectedLock[] = [];
  let isComplete = true;
  for (const path of paths.values()) {
    try {
      locks.push(...(await inspectLocks(zk, [path], options)).locks);
    } catch (error) {
      if (error instanceof NoAuthError) isComplete = false;
      else if (!(error instanceof ForeignNodeError)) throw error;
    }
  }
  return { ...reportOf(locks), isComplete };
}
