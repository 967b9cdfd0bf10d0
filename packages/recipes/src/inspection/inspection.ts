/** The reads that all views share. A view never writes, and reads the data of only a few nodes, however many there are. */
import { isUtf8 } from "node:buffer";
import { childPath, NoAuthError, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";
import { isMarker } from "../core/markers.ts";

export interface Inspection {
  /** The client whose permissions apply. */
  readonly zk: ZooKeeper;
  /** The most nodes in each list of a view. The counts cover all nodes. */
  readonly limit: number;
  /** Called with the estimated memory of each page of names. An error that it throws ends the inspection. */
  reserveMemory(bytes: number): void;
}

/** The start of a node's data. */
interface Preview {
  /** Null if the data is binary. */
  readonly text: string | null;
  readonly isTruncated: boolean;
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
  readonly data: Buffer | null;
  readonly stat: Stat | null;
}

const PREVIEW_BYTES = 300;
/** The number of nodes that are read concurrently. It bounds memory, because each read can return a megabyte. */
const MAX_CONCURRENT_READS = 8;
/** The estimated memory of a parsed name besides its characters. */
const NAME_OVERHEAD_BYTES = 128;

function previewOf(data: Buffer | null): Preview {
  const bytes = data ?? Buffer.alloc(0);
  const isText = isUtf8(bytes) && !bytes.includes(0);
  // In a stream, the decoder holds back a character that the limit has cut.
  const text = isText ? new TextDecoder().decode(bytes.subarray(0, PREVIEW_BYTES), { stream: true }) : null;
  return { text, isTruncated: bytes.length > PREVIEW_BYTES, sizeBytes: bytes.length };
}

/** @param payload the part of the data to show */
export function summaryOf({ path, data, stat }: ReadNode, payload = data): NodeSummary {
  if (stat === null) return { path, sessionId: null, createdMs: null, data: null };
  return { path, sessionId: stat.ephemeralOwner, createdMs: stat.ctime, data: previewOf(payload) };
}

/** Returns undefined if the node does not exist. */
export async function readIfExists(zk: ZooKeeper, path: string): Promise<ReadNode | undefined> {
  try {
    return { path, ...(await zk.getData(path)) };
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    if (error instanceof NoAuthError) return { path, data: null, stat: null };
    throw error;
  }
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
  { zk, limit }: Inspection,
  parent: string,
  children: readonly Child[],
  describe: (node: ReadNode, child: Child, index: number) => Result | Promise<Result>,
): Promise<Result[]> {
  return readEach([...children.slice(0, limit).entries()], async ([index, child]) => {
    const node = await readIfExists(zk, childPath(parent, child.name));
    return node && describe(node, child, index);
  });
}

/**
 * Lists the children of a node, and parses them a page at a time. A missing node has none.
 * @throws NoAuthError
 */
export async function parseChildren<Child>(
  { zk, reserveMemory }: Inspection,
  path: string,
  parse: (name: string) => Child | undefined,
): Promise<Child[]> {
  const parsed: Child[] = [];
  try {
    for await (const { children } of zk.listChildren(path).pages()) {
      reserveMemory(children.reduce((bytes, name) => bytes + NAME_OVERHEAD_BYTES + name.length, 0));
      for (const name of children) {
        const child = isMarker(name) ? undefined : parse(name);
        if (child !== undefined) parsed.push(child);
      }
    }
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
  }
  return parsed;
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
