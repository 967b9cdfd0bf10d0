import { CodecError, childPath, NoAuthError, type ZooKeeper } from "@vivarium/client";
import { mapKeyOf } from "../core/hash.ts";
import { compareSequence } from "../locking/index.ts";
import { isOwnershipName } from "../queues/claim.ts";
import { isDeadLetterName, parseDeadLetter } from "../queues/dead-letters.ts";
import { unwrap } from "../queues/entry-body.ts";
import { type Entry, inOrder, parseAnyEntry } from "../queues/entry-names.ts";
import type { FailureDetails } from "../queues/failure-description.ts";
import { isShardName } from "../queues/layouts.ts";
import { queueNodesOf } from "../queues/queue-options.ts";
import {
  type ChildrenSample,
  describeFirst,
  FirstItems,
  type Inspection,
  type NodeSummary,
  type QueueLayout,
  readEach,
  readIfExists,
  sampleChildren,
  summaryOf,
  visitChildren,
} from "./inspection.ts";
import { measureStall } from "./queue-stall.ts";

interface ItemSummary extends NodeSummary {
  readonly id: string | null;
  /** The number of failed attempts. */
  readonly failures: number;
}

/** The first items in one state. `total` is null if the caller may not count them, or if there are too many shards. */
interface Items<Item> {
  readonly total: number | null;
  readonly items: readonly Item[];
}

export interface QueueView {
  readonly type: "queue";
  /** The queue's own path, also if its locks or dead letters were inspected. */
  readonly path: string;
  /** When the oldest item that is not dead was created, or null. */
  readonly oldestMs: number | null;
  /** See {@link measureStall}. */
  readonly stalledMs: number | null;
  /** In the order in which they will be taken. */
  readonly waiting: Items<ItemSummary>;
  readonly delayed: Items<ItemSummary & { readonly dueMs: number }>;
  /** `total` is also null if the queue has no locks at the default path. Any running items then count as waiting. */
  readonly running: Items<ItemSummary & { readonly consumer: NodeSummary | null }>;
  /** `error` is null if the node is unreadable, omitted or not a valid dead letter. */
  readonly dead: Items<ItemSummary & FailureDetails & { readonly error: string | null }>;
}

/** The number of children by which a layout is recognized. */
export const SAMPLE_SIZE = 16;
/** Each shard costs requests. Of a queue with more, only the oldest are listed, and the counts are unknown. */
const MAX_SHARDS = 1000;
const MAX_ID_LENGTH = 64;
const MAX_COUNTED_LOCKS = 1000;
/** A character of a cause or stack takes up to two bytes in its string, again in the JSON text, and then in the response. */
const DETAIL_BYTES_PER_CHARACTER = 6;

/** Returns the layout of the queue at this path, or null if there is no evidence of one. */
export async function queueAt(zk: ZooKeeper, path: string): Promise<QueueLayout | null> {
  const children = await sampleChildren(zk, path, SAMPLE_SIZE);
  return children && queueWith(zk, path, children);
}

/** Like {@link queueAt}, if the children have been listed already. */
export async function queueWith(
  zk: ZooKeeper,
  path: string,
  { names, stat }: ChildrenSample,
): Promise<QueueLayout | null> {
  if (path === "/") return null;
  const shard = names.findLast(isShardName);
  if (shard !== undefined && (await isNestedAt(zk, childPath(path, shard))))
    return { path, isNested: true, isSharded: true };
  const { entries, locks } = queueNodesOf(path, true);
  const paths = names.map((name) => childPath(path, name));
  if (paths.includes(entries) && paths.includes(locks)) return { path, isNested: true, isSharded: false };
  const flat = { path, isNested: false, isSharded: false };
  if (names.length > 0) return names.some((name) => parseAnyEntry(name) !== undefined) ? flat : null;
  // A queue that has been emptied shows only in its neighbors.
  return stat.cversion !== 0 && (await hasQueueNeighbors(zk, path)) ? flat : null;
}

async function isNestedAt(zk: ZooKeeper, path: string): Promise<boolean> {
  return (await sampleChildren(zk, queueNodesOf(path, true).entries, 1)) !== null;
}

async function hasQueueNeighbors(zk: ZooKeeper, path: string): Promise<boolean> {
  const { locks, deadLetters } = queueNodesOf(path, false);
  const [taken, dead] = await Promise.all([locks, deadLetters].map((parent) => sampleChildren(zk, parent, 1)));
  // A busy queue can have a new item, and a lock for it, by now.
  const isLockName = (name: string) => parseAnyEntry(name) !== undefined || isOwnershipName(name);
  return taken?.names.every(isLockName) === true || dead?.names.every(isDeadLetterName) === true;
}

/** Returns the queue whose entries, locks or dead letters have this parent, if any. */
export async function queueAround(zk: ZooKeeper, parent: string): Promise<QueueLayout | null> {
  for (const isNested of [false, true]) {
    for (const suffix of Object.values(queueNodesOf("", isNested))) {
      const path = parent.slice(0, -suffix.length);
      if (suffix === "" || !parent.endsWith(suffix) || path === "" || path.endsWith("/")) continue;
      const layout = await queueAt(zk, path);
      if (layout?.isNested === isNested) return layout;
    }
  }
  return null;
}

/** The numbers of a queue's nodes. Each is null if it is unknown. */
export interface QueueCounts {
  readonly path: string;
  /** The items that are waiting, delayed or running. */
  readonly items: number | null;
  readonly running: number | null;
  readonly dead: number | null;
}

/**
 * Counts without listing all nodes, so its cost does not depend on the length of the queue.
 * @param children a sample of the children of the queue's path; shards beyond it make the counts unknown
 */
export async function countQueue(
  zk: ZooKeeper,
  { path, isNested, isSharded }: QueueLayout,
  children: ChildrenSample,
): Promise<QueueCounts> {
  const isMissing = async (parent: string) => (await readIfExists(zk, parent, 0)) === undefined;
  const countChildren = async (parent: string) =>
    (await sampleChildren(zk, parent, 1))?.total ?? ((await isMissing(parent)) ? 0 : null);
  const countLocks = async (parent: string) => {
    const locks = await sampleChildren(zk, parent, MAX_COUNTED_LOCKS);
    // The locks of a flat queue may be at another path.
    if (locks === null) return isNested && (await isMissing(parent)) ? 0 : null;
    if (locks.names.length < locks.total) return null;
    // A lock has the name of its entry. Beside it, there can be a node that identifies the acquisition.
    return locks.names.filter((name) => parseAnyEntry(name) !== undefined).length;
  };
  const dead = await countChildren(queueNodesOf(path, isNested).deadLetters);
  if (isSharded && children.names.length < children.total) return { path, items: null, running: null, dead };
  const roots = isSharded ? children.names.filter(isShardName).map((name) => childPath(path, name)) : [path];
  const nodes = roots.map((root) => queueNodesOf(root, isNested));
  const items = sum(await readEach(nodes, ({ entries }) => countChildren(entries)));
  return { path, items, running: sum(await readEach(nodes, ({ locks }) => countLocks(locks))), dead };
}

const sum = (counts: readonly (number | null)[]): number | null =>
  counts.reduce((total, count) => (total === null || count === null ? null : total + count), 0);

/** Returns false if the caller may not list the node. */
async function visitIfListable(inspection: Inspection, path: string, visit: (name: string) => void): Promise<boolean> {
  try {
    await visitChildren(inspection, path, visit);
    return true;
  } catch (error) {
    if (error instanceof NoAuthError) return false;
    throw error;
  }
}

/** The value of an entry. Only Curator's format has a frame around it. */
function valueIn(body: Buffer, path: string): Buffer {
  try {
    return unwrap(body, path);
  } catch (error) {
    if (error instanceof CodecError) return body;
    throw error;
  }
}

/** A name can have more digits than JSON's integers. */
const toSafeInteger = (value: number): number => Math.min(value, Number.MAX_SAFE_INTEGER);
const shortId = (id: string | undefined): string | null => id?.slice(0, MAX_ID_LENGTH) ?? null;
const byName = (a: string, b: string): number => (a < b ? -1 : 1);

/** An entry with its parent and the parent of its lock, which differ between shards. */
interface PlacedEntry {
  readonly entry: Entry;
  readonly shard: number;
  readonly parent: string;
  readonly locks: string;
}

const inQueueOrder = (a: PlacedEntry, b: PlacedEntry): number => a.shard - b.shard || inOrder(a.entry, b.entry);

export async function queueView(inspection: Inspection, layout: QueueLayout): Promise<QueueView> {
  const { path, isNested, isSharded } = layout;
  const { zk, limit, read } = inspection;
  // The dead letters get the first share of the data that a view may read, because they need an operator.
  const dead = await deadLettersAt(inspection, queueNodesOf(path, isNested).deadLetters);
  const shards = new FirstItems(MAX_SHARDS, byName);
  if (isSharded) await visitChildren(inspection, path, (name) => isShardName(name) && shards.add(name));
  const roots = isSharded ? shards.sorted().map((name) => childPath(path, name)) : [path];
  // Measuring the leader's time would take a write.
  const nowMs = zk.environment.clock.wallMs();
  const waiting = new FirstItems(limit, inQueueOrder);
  const running = new FirstItems(limit, inQueueOrder);
  const delayed = new FirstItems<PlacedEntry>(limit, (a, b) => a.entry.dueMs - b.entry.dueMs || inQueueOrder(a, b));
  const byAge = new FirstItems<PlacedEntry>(1, (a, b) => a.shard - b.shard || compareSequence(a.entry, b.entry));
  let knowsEntries = shards.total <= MAX_SHARDS;
  let knowsLocks = true;
  for (const [shard, root] of roots.entries()) {
    const { entries: parent, locks } = queueNodesOf(root, isNested);
    const locked = new Set<string>();
    const listsLocks = await visitIfListable(inspection, locks, (name) => locked.add(mapKeyOf(name)));
    knowsLocks &&= listsLocks && (isNested || locked.size > 0 || (await readIfExists(zk, locks, 0)) !== undefined);
    const listsEntries = await visitIfListable(inspection, parent, (name) => {
      const entry = parseAnyEntry(name);
      if (entry === undefined) return;
      const placed = { entry, shard, parent, locks };
      byAge.add(placed);
      (locked.has(mapKeyOf(name)) ? running : entry.dueMs > nowMs ? delayed : waiting).add(placed);
    });
    knowsEntries &&= listsEntries;
  }
  const describe = <Extra>(entries: FirstItems<PlacedEntry>, extra: (placed: PlacedEntry) => Extra | Promise<Extra>) =>
    readEach(entries.sorted(), async (placed) => {
      const { name, id, failures } = placed.entry;
      const node = await read(childPath(placed.parent, name));
      if (node === undefined) return undefined;
      const summary = summaryOf(node, node.data && valueIn(node.data, node.path));
      return { ...summary, id: shortId(id), failures: toSafeInteger(failures), ...(await extra(placed)) };
    });
  const consumerOf = async ({ locks, entry }: PlacedEntry) => {
    const lock = await read(childPath(locks, entry.name));
    return { consumer: lock === undefined ? null : summaryOf(lock) };
  };
  const [oldest] = byAge.sorted();
  const oldestNode = oldest && (await readIfExists(zk, childPath(oldest.parent, oldest.entry.name), 0));
  return {
    type: "queue",
    path,
    oldestMs: oldestNode?.stat?.ctime ?? null,
    stalledMs: waiting.total > 0 && running.total === 0 ? await measureStall(inspection, layout) : null,
    waiting: { total: knowsEntries ? waiting.total : null, items: await describe(waiting, () => ({})) },
    delayed: {
      total: knowsEntries ? delayed.total : null,
      items: await describe(delayed, ({ entry }) => ({ dueMs: toSafeInteger(entry.dueMs) })),
    },
    running: { total: knowsEntries && knowsLocks ? running.total : null, items: await describe(running, consumerOf) },
    dead,
  };
}

/** Oldest first. */
async function deadLettersAt(inspection: Inspection, parent: string): Promise<QueueView["dead"]> {
  const names = new FirstItems(inspection.limit, byName);
  const isListable = await visitIfListable(inspection, parent, (name) => isDeadLetterName(name) && names.add(name));
  const first = names.sorted().map((name) => ({ name }));
  const items = await describeFirst(inspection, parent, first, (node) => {
    const letter = parseDeadLetter(node.data ?? null);
    if (letter === undefined) return { ...summaryOf(node), id: null, failures: 0, error: null };
    const { rank: _rank, prefix: _prefix, id, attempts, ...description } = letter.header;
    const { cause = "", stack = "" } = description;
    inspection.reserveMemory(DETAIL_BYTES_PER_CHARACTER * (cause.length + stack.length));
    return { ...summaryOf(node, valueIn(letter.body, node.path)), id: shortId(id), failures: attempts, ...description };
  });
  return { total: isListable ? names.total : null, items };
}
