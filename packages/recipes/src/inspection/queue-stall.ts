/**
 * Detects a stalled queue: an item has been due for long, no item is locked, and no item is being removed.
 *
 * A worker between two items holds no lock, and ZooKeeper does not record when a child was deleted. One look therefore
 * suffices only if no item was ever removed, or if the overdue item is newer than the last lock. Otherwise, the number of
 * removals must stay the same between two looks.
 */
import { createHash } from "node:crypto";
import { childPath, NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { perClient } from "../core/per-client.ts";
import { compareSequence } from "../locking/index.ts";
import { Claim } from "../queues/claim.ts";
import { type Entry, parseAnyEntry } from "../queues/entry-names.ts";
import { isShardName } from "../queues/layouts.ts";
import { queueNodesOf } from "../queues/queue-options.ts";
import {
  bytesOfNames,
  FirstItems,
  type Inspection,
  type QueueLayout,
  readEach,
  readIfExists,
  sampleChildren,
  visitChildren,
} from "./inspection.ts";

/** How long an item must have been due. */
const MIN_DUE_MS = 60_000;
/** How long no item must have been removed. */
const MIN_QUIET_MS = 5000;
/** Consumers take from the oldest shards first, so only these are examined. */
const MAX_EXAMINED_SHARDS = 32;
/** The most entries that are searched for an overdue one. It is the default `maxItems`. */
const MAX_EXAMINED_ENTRIES = 10_000;
const PAGE_SIZE = 1000;
const MAX_REMEMBERED_QUEUES = 1000;

/** The removals of each queue without locks, and when that number was first seen. The oldest look comes first. */
const looksOf = perClient(() => new Map<string, { readonly removals: string; readonly sinceMs: number }>());

/**
 * Returns for how many milliseconds an item of a stalled queue has been due, by this process's clock. Returns null if the
 * queue is not stalled, or if that is unknown.
 */
export async function measureStall(inspection: Inspection, layout: QueueLayout): Promise<number | null> {
  try {
    const { path, isNested, isSharded } = layout;
    const { zk } = inspection;
    const roots = isSharded ? await oldestShards(inspection, path) : [path];
    const stores = await readEach(roots, (root) => readStore(zk, root, isNested));
    if (stores.some(({ mayBeRunning }) => mayBeRunning)) return null;
    // An emptied shard is deleted together with its count, so the number of the oldest shard counts too.
    const firstShard = isSharded ? Number(roots[0]?.slice(-10)) : 0;
    const removals = stores.reduce((sum, store) => sum + store.removals, 0);
    const hasHadConsumer = firstShard !== 0 || removals !== 0;
    const isQuiet = !hasHadConsumer || quietMs(zk, path, `${firstShard} ${removals}`) >= MIN_QUIET_MS;
    const lastLockZxid = Math.max(...stores.map((store) => store.lastLockZxid));
    if (!isQuiet && lastLockZxid === 0) return null;
    const item = await findOverdue(inspection, stores);
    return item !== null && (isQuiet || item.czxid > lastLockZxid) ? item.dueForMs : null;
  } catch (error) {
    if (error instanceof NoAuthError || error instanceof NoNodeError) return null;
    throw error;
  }
}

async function oldestShards(inspection: Inspection, path: string): Promise<string[]> {
  const shards = new FirstItems<string>(MAX_EXAMINED_SHARDS, (a, b) => (a < b ? -1 : 1));
  await visitChildren(inspection, path, (name) => isShardName(name) && shards.add(name));
  return shards.sorted().map((name) => childPath(path, name));
}

interface Store {
  /** The parent of the entries. */
  readonly path: string;
  readonly removals: number;
  /** When a lock was last created or deleted, or 0 if there has been none. */
  readonly lastLockZxid: number;
  readonly hasLocksParent: boolean;
  readonly mayBeRunning: boolean;
}

async function readStore(zk: ZooKeeper, root: string, isNested: boolean): Promise<Store> {
  const { entries: path, locks } = queueNodesOf(root, isNested);
  // The locks are read first, so that a job that ends between the reads shows as a removal.
  const taken = await sampleChildren(zk, locks, 1);
  const lastLockZxid = taken?.stat.cversion ? taken.stat.pzxid : 0;
  const stat = await zk.exists(path);
  // `cversion` counts creations and deletions. An item is deleted when it is done, and when an attempt has failed.
  const removals = stat === null ? 0 : (stat.cversion - stat.numChildren) / 2;
  const hasLocksParent = taken !== null || (await readIfExists(zk, locks, 0)) !== undefined;
  // If the locks' parent is missing although items were removed, the consumers use another `lockPath`, or no locks.
  const mayBeRunning = hasLocksParent ? taken?.total !== 0 : removals !== 0;
  return { path, removals, lastLockZxid, hasLocksParent, mayBeRunning };
}

/** Records a look at a queue, and returns for how long its removals are known to have stayed the same. */
function quietMs(zk: ZooKeeper, path: string, removals: string): number {
  const looks = looksOf(zk);
  // Other clients choose the length of a path.
  const key = createHash("sha256").update(path).digest("base64");
  const nowMs = zk.environment.clock.monotonicMs();
  const previous = looks.get(key);
  const look = previous?.removals === removals ? previous : { removals, sinceMs: nowMs };
  looks.delete(key);
  looks.set(key, look);
  if (looks.size > MAX_REMEMBERED_QUEUES) looks.delete(looks.keys().next().value as string);
  return nowMs - look.sinceMs;
}

/** Searches for an item that has existed and been due for `MIN_DUE_MS`. */
async function findOverdue(
  { zk, reserveMemory }: Inspection,
  stores: readonly Store[],
): Promise<{ dueForMs: number; czxid: number } | null> {
  const nowMs = zk.environment.clock.wallMs();
  let examined = 0;
  for (const { path, hasLocksParent } of stores) {
    for await (const { children } of zk.listChildren(path, { pageSize: PAGE_SIZE }).pages()) {
      reserveMemory(bytesOfNames(children));
      const byAge = new FirstItems<Entry>(1, compareSequence);
      for (const entry of children.map(parseAnyEntry)) {
        if (entry !== undefined && entry.dueMs <= nowMs - MIN_DUE_MS) byAge.add(entry);
      }
      const [oldest] = byAge.sorted();
      if (oldest !== undefined) {
        const stat = await zk.exists(childPath(path, oldest.name));
        // An odd version shows a consumer whose lock is at another path, or else one that has crashed.
        if (stat === null || (!hasLocksParent && Claim.isAbandoned(stat))) return null;
        const dueForMs = Math.floor(nowMs - Math.max(stat.ctime, oldest.dueMs));
        if (dueForMs >= MIN_DUE_MS) return { dueForMs, czxid: stat.czxid };
      }
      examined += children.length;
      if (examined >= MAX_EXAMINED_ENTRIES) return null;
    }
  }
  return null;
}
