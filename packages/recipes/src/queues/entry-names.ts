/**
 * The names and the order of queue entries in each supported format:
 *
 * ```text
 * queue-0000000007                 Curator, FIFO
 * queue-|order-17|0000000008       Curator, with an id
 * queue-1000000050000000009        Curator, with a priority: a sign digit (0 if negative), then 8 hex digits
 * queue-|18F2C5A0B00|0000000010    Curator, with a due time: hex milliseconds since the Unix epoch
 * entry-100-0000000011             kazoo, with a priority
 * qn-0000000012                    ZooKeeper's bundled recipes
 * ```
 *
 * @see Curator's DistributedQueue, DistributedIdQueue, DistributedPriorityQueue and DistributedDelayQueue, and
 *   kazoo/recipe/queue.py
 */
import { compareSequence, type Member } from "../core/node-names.ts";

/** The node layout of a queue: that of Curator, kazoo's `LockingQueue`, or Apache ZooKeeper's bundled recipes. */
export type QueueFormat = "curator" | "kazoo" | "zookeeper";

export interface Entry extends Member {
  /** The priority or due time; lower ranks are taken first. All entries of a FIFO queue have the same rank. */
  readonly rank: number;
  readonly id?: string | undefined;
}

export interface EntryNames {
  /** Returns the part of the name before the sequence number. */
  readonly prefix: (entry: { rank: number; id?: string | undefined }) => string;
  /** Matches a name, with the named groups `rank`, `id` and `sequence`. */
  readonly pattern: RegExp;
  /** Parses the `rank` group. */
  readonly rankOf?: (text: string) => number;
}

const SEQUENCE = "(?<sequence>\\d{10}|-\\d{9,10})$";
const named = (pattern: string): RegExp => new RegExp(`^${pattern}${SEQUENCE}`);

const curatorPriority: EntryNames = {
  prefix: ({ rank }) => `queue-${rank < 0 ? 0 : 1}${(rank >>> 0).toString(16).toUpperCase().padStart(8, "0")}`,
  pattern: named("queue-[01](?<rank>[0-9A-F]{8})"),
  rankOf: (text) => Number.parseInt(text, 16) | 0,
};

const kazoo: EntryNames = {
  prefix: ({ rank }) => `entry-${String(rank).padStart(3, "0")}-`,
  pattern: named("entry-(?<rank>\\d{3})-"),
  rankOf: Number,
};

/** kazoo's default priority. */
const KAZOO_RANK = 100;

export const PLAIN: Readonly<Record<QueueFormat, EntryNames>> = {
  curator: {
    prefix: ({ id }) => (id === undefined ? "queue-" : `queue-|${id}|`),
    pattern: named("queue-(?:\\|(?<id>[^|]*)\\|)?"),
  },
  kazoo: { ...kazoo, prefix: () => kazoo.prefix({ rank: KAZOO_RANK }) },
  zookeeper: { prefix: () => "qn-", pattern: named("qn-") },
};

export const PRIORITY: Readonly<Partial<Record<QueueFormat, EntryNames>>> = { curator: curatorPriority, kazoo };

export const DELAY: EntryNames = {
  prefix: ({ rank }) => `queue-|${rank.toString(16).toUpperCase().padStart(8, "0")}|`,
  pattern: named("queue-\\|(?<rank>[0-9A-F]+)\\|"),
  rankOf: (text) => Number.parseInt(text, 16),
};

/** Parses an entry name. Returns undefined if it does not match the format. */
export function parseEntry({ pattern, rankOf }: EntryNames, name: string): Entry | undefined {
  const groups = pattern.exec(name)?.groups;
  if (groups === undefined) return undefined;
  const { rank, id, sequence } = groups;
  const isRanked = rank !== undefined && rankOf !== undefined;
  return { name, kind: "entry", sequence: Number(sequence), rank: isRanked ? rankOf(rank) : 0, id };
}

/** Orders entries by rank and then by sequence number, allowing for overflow. */
export function inOrder(a: Entry, b: Entry): number {
  return a.rank - b.rank || compareSequence(a, b);
}
