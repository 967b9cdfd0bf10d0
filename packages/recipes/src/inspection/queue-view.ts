import { CodecError, childPath, NoAuthError, type ZooKeeper } from "@vivarium/client";
import { compareSequence } from "../locking/index.ts";
import { isDeadLetterName, parseDeadLetter } from "../queues/dead-letters.ts";
import { unwrap } from "../queues/entry-body.ts";
import { type Entry, inOrder, parseAnyEntry } from "../queues/entry-names.ts";
import { isShardName } from "../queues/layouts.ts";
import { queueNodesOf } from "../queues/queue-options.ts";
import {
  type ChildrenSample,
  describeFirst,
  type Inspection,
  type NodeSummary,
  parseChildren,
  readEach,
  readIfExists,
  sampleChildren,
  summaryOf,
} from "./inspection.ts";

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
  /** In the order in which they will be taken. */
  readonly waiting: Items<ItemSummary>;
  readonly delayed: Items<ItemSummary & { readonly dueMs: number }>;
  /** `total` is also null if the queue has no locks at the default path. Any running items then count as waiting. */
  readonly running: Items<ItemSummary & { readonly consumer: NodeSummary | null }>;
  readonly dead: Items<ItemSummary & { readonly error: string | null }>;
}

/** Where the nodes of a queue are. */
export interface QueueLayout {
  readonly path: string;
  /** Whether its entries, locks and dead letters are below `path`, as in kazoo's layout and in shards. */
  readonly isNested: boolean;
  readonly isSharded: boolean;
}

/** The number of children by which a layout is recognized. */
export const SAMPLE_SIZE = 16;
/** Each shard costs requests. Of a queue with more, only the oldest are listed, and the counts are unknown. */
const MAX_SHARDS = 1000;
const MAX_ERROR_LENGTH = 1000;
const MAX_ID_LENGTH = 64;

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
  return taken?.total === 0 || dead?.names.every(isDeadLetterName) === true;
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

/** Returns null if the caller may not list the node. */
async function ifListable<Result>(listing: Promise<Result>): Promise<Result | null> {
  try {
    return await listing;
  } catch (error) {
    if (error instanceof NoAuthError) return null;
    throw error;
  }
}

/** The value of an entry. Only Curator's format has a frame around it. */
function valueIn(body: Buffer | null, path: string): Buffer | null {
  try {
    return unwrap(body, path);
  } catch (error) {
    if (error instanceof CodecError) return body;
    throw error;
  }
}

/** An entry with its parent and the parent of its lock, which differ between shards. */
type PlacedEntry = Entry & { readonly parent: string; readonly locks: string };

export async function queueView(
  inspection: Inspection,
  { path, isNested, isSharded }: QueueLayout,
): Promise<QueueView> {
  const { zk } = inspection;
  const shardOf = (name: string) => (isShardName(name) ? childPath(path, name) : undefined);
  const roots = isSharded ? (await parseChildren(inspection, path, shardOf)).sort() : [path];
  // Measuring the leader's time would take a write.
  const nowMs = zk.environment.clock.wallMs();
  const states: Record<"waiting" | "delayed" | "running", PlacedEntry[]> = { waiting: [], delayed: [], running: [] };
  let oldest: string | undefined;
  let knowsEntries = roots.length <= MAX_SHARDS;
  let knowsLocks = true;
  for (const root of roots.slice(0, MAX_SHARDS)) {
    const { entries: entriesPath, locks } = queueNodesOf(root, isNested);
    const entries = await ifListable(parseChildren(inspection, entriesPath, parseAnyEntry));
    knowsEntries &&= entries !== null;
    if (entries === null) continue;
    const lockNames = await ifListable(parseChildren(inspection, locks, (name) => name));
    knowsLocks &&= lockNames !== null && (isNested || lockNames.length > 0 || (await zk.exists(locks)) !== null);
    const locked = new Set(lockNames);
    const [first] = entries.sort(compareSequence);
    oldest ??= first && childPath(entriesPath, first.name);
    for (const entry of entries.sort(inOrder)) {
      const state = locked.has(entry.name) ? "running" : entry.dueMs > nowMs ? "delayed" : "waiting";
      states[state].push({ ...entry, parent: entriesPath, locks });
    }
  }
  const describe = <Extra>(entries: readonly PlacedEntry[], extra: (entry: PlacedEntry) => Extra | Promise<Extra>) =>
    readEach(entries.slice(0, inspection.limit), async (entry) => {
      const node = await readIfExists(zk, childPath(entry.parent, entry.name));
      if (node === undefined) return undefined;
      const { id = null, failures } = entry;
      return { ...summaryOf(node, valueIn(node.data, node.path)), id, failures, ...(await extra(entry)) };
    });
  const consumerOf = async ({ locks, name }: PlacedEntry) => {
    const lock = await readIfExists(zk, childPath(locks, name));
    return { consumer: lock === undefined ? null : summaryOf(lock) };
  };
  const { waiting, delayed, running } = states;
  delayed.sort((a, b) => a.dueMs - b.dueMs);
  return {
    type: "queue",
    path,
    oldestMs: (oldest === undefined ? undefined : await readIfExists(zk, oldest))?.stat?.ctime ?? null,
    waiting: { total: knowsEntries ? waiting.length : null, items: await describe(waiting, () => ({})) },
    delayed: {
      total: knowsEntries ? delayed.length : null,
      items: await describe(delayed, ({ dueMs }) => ({ dueMs })),
    },
    running: { total: knowsEntries && knowsLocks ? running.length : null, items: await describe(running, consumerOf) },
    dead: await deadLettersAt(inspection, queueNodesOf(path, isNested).deadLetters),
  };
}

/** Oldest first. */
async function deadLettersAt(inspection: Inspection, parent: string): Promise<QueueView["dead"]> {
  const names = await ifListable(
    parseChildren(inspection, parent, (name) => (isDeadLetterName(name) ? name : undefined)),
  );
  const first = (names ?? [])
    .sort()
    .slice(0, inspection.limit)
    .map((name) => ({ name }));
  const items = await describeFirst(inspection, parent, first, (node) => {
    const letter = parseDeadLetter(node.data);
    if (letter === undefined) return { ...summaryOf(node), id: null, failures: 0, error: null };
    // Any client can write any header.
    const { id, attempts, error } = letter.header;
    return {
      ...summaryOf(node, valueIn(letter.body, node.path)),
      id: typeof id === "string" ? id.slice(0, MAX_ID_LENGTH) : null,
      failures: Number.isInteger(attempts) ? attempts : 0,
      error: typeof error === "string" ? error.slice(0, MAX_ERROR_LENGTH) : null,
    };
  });
  return { total: names?.length ?? null, items };
}
