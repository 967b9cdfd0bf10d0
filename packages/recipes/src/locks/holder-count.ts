/** Tells the holders of any recipe from its waiters. */
import { type CallOptions, childPath, NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { pagesOfNames } from "../core/pages-of-names.ts";
import { compareSequence, type Member } from "../locking/index.ts";
import { parseContender } from "./contender-kinds.ts";
import { SEMAPHORE_NODES } from "./semaphore.ts";

/**
 * Returns how many of the first contenders hold what they have asked for. Only a semaphore needs requests.
 *
 * @param path the contenders' parent
 */
export async function countHolders(
  zk: ZooKeeper,
  { path, contenders }: { path: string; contenders: readonly { readonly kind: string; readonly path: string }[] },
  limits: CallOptions = {},
): Promise<number> {
  const last = contenders.at(-1);
  const kind = contenders[0]?.kind;
  if (last === undefined || kind === "job" || kind === "member") return contenders.length;
  if (kind !== "lease") {
    const writerAt = contenders.findIndex((contender) => contender.kind !== "shared");
    return writerAt === -1 ? contenders.length : Math.max(1, writerAt);
  }
  try {
    const limit = Number((await zk.getData(path, limits)).data?.toString());
    if (limit > 0) return wholeRequests(contenders, limit);
    const hasWaiter = contenders.length > 1 && (await isWaitingLease(zk, { parent: path, lease: last.path }, limits));
    return wholeRequests(contenders, contenders.length - (hasWaiter ? 1 : 0));
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return contenders.length;
    throw error;
  }
}

/** Counts the first leases without those of a request that is not complete. The nodes of one request differ only in their numbers. */
function wholeRequests(leases: readonly { readonly path: string }[], count: number): number {
  const waitingPrefix = leases[count]?.path.replace(/\d{1,10}$/, "");
  if (waitingPrefix === undefined) return leases.length;
  return leases.findIndex(({ path }) => path.startsWith(waitingPrefix));
}

/** Returns the path of the mutex that orders the waiters for the leases at this path. */
export function semaphoreMutexOf(leases: string): string {
  return leases.slice(0, leases.lastIndexOf("/") + 1) + SEMAPHORE_NODES.mutex;
}

/**
 * Returns the clients that wait for a semaphore, in order. Each has one node in its mutex. The first of them also has a
 * node for each lease that it wants. If no lease is waiting, that client is just passing through the mutex.
 */
export function semaphoreWaiters<Node>(waitingLeases: readonly Node[], mutex: readonly Node[]): readonly Node[] {
  if (mutex.length === 0) return waitingLeases;
  return waitingLeases.length === 0 ? mutex.slice(1) : mutex;
}

/** Curator stores no limit. Its waiter takes the semaphore's mutex, creates a lease node, and keeps the mutex while it waits. */
async function isWaitingLease(
  zk: ZooKeeper,
  { parent, lease }: { parent: string; lease: string },
  limits: CallOptions,
): Promise<boolean> {
  const mutex = semaphoreMutexOf(parent);
  let holder: Member | undefined;
  for await (const names of pagesOfNames(zk, mutex, limits)) {
    for (const waiter of names.flatMap((name) => parseContender(name) ?? [])) {
      if (holder === undefined || compareSequence(waiter, holder) < 0) holder = waiter;
    }
  }
  if (holder === undefined) return false;
  const [lock, node] = await Promise.all([childPath(mutex, holder.name), lease].map((path) => zk.exists(path, limits)));
  return !!lock && !!node && lock.ephemeralOwner === node.ephemeralOwner && lock.czxid < node.czxid;
}
