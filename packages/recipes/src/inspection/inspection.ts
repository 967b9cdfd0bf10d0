/** The reads that all views share. A view never writes, and reads the data of only a few nodes, however many there are. */
import { isUtf8 } from "node:buffer";
import { childPath, NoAuthError, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";
import { isMarker } from "../core/markers.ts";
import { pagesOfNames } from "../core/pages-of-names.ts";

export interface InspectionOptions {
  /** The client whose permissions apply. */
  readonly zk: ZooKeeper;
  /** The most nodes in each list of a view. The counts cover all nodes. */
  readonly limit: number;
  /** Called with the estimated memory of each page of names, and of long texts. An error that it throws ends the inspection. */
  reserveMemory(bytes: number): void;
}

export interface Inspection extends InspectionOptions {
  /** Reads a node, with its data if the view can still afford that. Returns undefined if the node does not exist. */
  read(path: string): Promise<ReadNode | undefined>;
}

/** The start of a node's data. */
interface Preview {
  /** Null if the data is binary or omitted. */
  readonly text: string | null;
  readonly isTruncated: boolean;
  /** Whether the node is too large for the view, which then also lacks the fields that come from its data. */
  readonly isOmitted: boolean;
  readonly sizeBytes: number;
}

export interface NodeSummary {
  readonly path: string;
  /** The owner of an ephemeral node, or 0. It and the following fields are null if the caller may not read the node. */
  readonly sessionId: bigint | null;
  readonly createdMs: number | null;
  readonly data: Preview | null;
}

/** A node as it was read. `stat` is null if the caller may not read it. */
export interface ReadNode {
  readonly path: string;
  /** Undefined if it was not read. */
  readonly data: Buffer | null | undefined;
  readonly stat: Stat | null;
}

/** Where the nodes of a queue are. */
export interface QueueLayout {
  readonly path: string;
  /** Whether its entries, locks and dead letters are below `path`, as in kazoo's layout and in shards. */
  readonly isNested: boolean;
  readonly isSharded: boolean;
}

const PREVIEW_BYTES = 300;
/** After a view has read this much data, it reads only the data of small nodes. */
const VIEW_DATA_BYTES = 4 << 20;
const SMALL_NODE_BYTES = 4096;
/** The number of nodes that are read concurrently. It bounds memory, because each read can return a megabyte. */
const MAX_CONCURRENT_READS = 8;
/** The estimated memory of a parsed name besides its characters. */
const NAME_OVERHEAD_BYTES = 128;

function previewOf(data: Buffer | null): Preview {
  const bytes = data ?? Buffer.alloc(0);
  const isText = isUtf8(bytes) && !bytes.includes(0);
  // In a stream, the decoder holds back a character that the limit has cut.
  const text = isText ? new TextDecoder().decode(bytes.subarray(0, PREVIEW_BYTES), { stream: true }) : null;
  return { text, isTruncated: bytes.length > PREVIEW_BYTES, isOmitted: false, sizeBytes: bytes.length };
}

/** @param payload the part of the data to show */
export function summaryOf({ path, data, stat }: ReadNode, payload = data): NodeSummary {
  if (stat === null) return { path, sessionId: null, createdMs: null, data: null };
  const omitted = { text: null, isTruncated: true, isOmitted: true, sizeBytes: stat.dataLength };
  const preview = payload === undefined ? omitted : previewOf(payload);
  return { path, sessionId: stat.ephemeralOwner, createdMs: stat.ctime, data: preview };
}

/**
 * Reads a node. Returns undefined if it does not exist.
 * @param maxBytes The data of a larger node is not read.
 */
export async function readIfExists(zk: ZooKeeper, path: string, maxBytes: number): Promise<ReadNode | undefined> {
  try {
    if (Number.isFinite(maxBytes)) {
      const stat = await zk.exists(path);
      if (stat === null) return undefined;
      if (stat.dataLength > maxBytes) return { path, data: undefined, stat };
    }
    const { data, stat } = await zk.getData(path);
    // The node can have grown between the requests.
    return { path, data: stat.dataLength > maxBytes ? undefined : data, stat };
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    if (error instanceof NoAuthError) return { path, data: undefined, stat: null };
    throw error;
  }
}

export function startInspection(options: InspectionOptions): Inspection {
  let readBytes = 0;
  const read = async (path: string) => {
    const maxBytes = readBytes < VIEW_DATA_BYTES ? Number.POSITIVE_INFINITY : SMALL_NODE_BYTES;
    const node = await readIfExists(options.zk, path, maxBytes);
    readBytes += node?.data?.length ?? 0;
    return node;
  };
  return { ...options, read };
}

/** Runs `read` for a few items at a time, and returns its results in order, without those that are undefined. */
export async function readEach<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result | undefined>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += MAX_CONCURRENT_READS) {
    for (const result of await Promise.all(items.slice(at, at + MAX_CONCURRENT_READS).map(read))) {
      if (result !== undefined) results.push(result);
    }
  }
  return results;
}

/** Reads and describes the first `limit` of these children. It omits those that have been deleted meanwhile. */
export function describeFirst<Child extends { readonly name: string }, Result>(
  { read, limit }: Inspection,
  parent: string,
  children: readonly Child[],
  describe: (node: ReadNode, child: Child, index: number) => Result | Promise<Result>,
): Promise<Result[]> {
  return readEach([...children.slice(0, limit).entries()], async ([index, child]) => {
    const node = await read(childPath(parent, child.name));
    return node && describe(node, child, index);
  });
}

/**
 * Visits the names of a node's children a page at a time, without markers. A missing node has none.
 * @throws NoAuthError
 */
export async function visitChildren(
  { zk, reserveMemory }: Inspection,
  path: string,
  visit: (name: string) => void,
): Promise<void> {
  for await (const children of pagesOfNames(zk, path)) {
    reserveMemory(bytesOfNames(children));
    for (const name of children) if (!isMarker(name)) visit(name);
  }
}

/** A character takes two bytes if its string has any beyond Latin-1. */
export const bytesOfNames = (names: readonly string[]): number =>
  names.reduce((bytes, name) => bytes + NAME_OVERHEAD_BYTES + 2 * name.length, 0);

/** Counts items and keeps the first of them, so that no view sorts a whole list in one turn of the event loop. */
export class FirstItems<Item> {
  total = 0;
  readonly #limit: number;
  readonly #compare: (a: Item, b: Item) => number;
  #items: Item[] = [];

  constructor(limit: number, compare: (a: Item, b: Item) => number) {
    this.#limit = limit;
    this.#compare = compare;
  }

  add(item: Item): void {
    this.total++;
    if (this.#items.push(item) > 2 * this.#limit) this.#items = this.sorted();
  }

  sorted(): Item[] {
    return this.#items.sort(this.#compare).slice(0, this.#limit);
  }
}

/** The first children of a node and the number of all, both without markers. */
export interface ChildrenSample {
  readonly names: readonly string[];
  readonly total: number;
  readonly stat: Stat;
}

/** The markers that a sample allows for. */
const MAX_SAMPLED_MARKERS = 64;

/** Lists up to `count` children with one request. Returns null if the node is missing or unreadable. */
export async function sampleChildren(zk: ZooKeeper, path: string, count: number): Promise<ChildrenSample | null> {
  try {
    for await (const { children, stat } of zk.listChildren(path, { pageSize: count + MAX_SAMPLED_MARKERS }).pages()) {
      const names = children.filter((name) => !isMarker(name));
      const total = stat.numChildren - (children.length - names.length);
      return { names: names.slice(0, count), total, stat };
    }
  } catch (error) {
    if (!(error instanceof NoNodeError || error instanceof NoAuthError)) throw error;
  }
  return null;
}
