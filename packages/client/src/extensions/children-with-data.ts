/** Reads a node's children together with their data: in one request if the server can, otherwise child by child. */

import { ProtocolError } from "@vivarium/core/jute";
import {
  ExtendedMultiReadRequest,
  ExtendedOp,
  Feature,
  ListFilter,
  ListWithDataRequest,
  ListWithDataResponse,
  OpCode,
  type ReadPart,
  readPartResult,
  type Stat,
} from "@vivarium/core/protocol";
import type { CallOptions, ConsistencyOptions } from "../call-options.ts";
import { childPath } from "../child-path.ts";
import type { DataCodec } from "../codec.ts";
import { MarshallingError, NoNodeError, UnimplementedError } from "../errors.ts";
import type { GetDataResult } from "../operations.ts";
import type { Operation } from "../request.ts";
import { BULK } from "../retry.ts";
import { withJson } from "../to-json.ts";
import { limitsOf, type TreeClient } from "../tree-operations.ts";

/** Options for `getChildrenWithData`. */
export interface ChildrenWithDataOptions extends ConsistencyOptions {
  /** Fails instead of reading the children one by one when the server cannot read them at once. Default: false. */
  atomic?: boolean;
}

/** One child in the result of `getChildrenWithData`. */
export interface ChildWithData<T = Buffer | null> {
  /** The child's name, not its full path. */
  name: string;
  /** The child's data. Without a codec, null (no data) is distinct from an empty buffer. */
  data: T;
  /** The child's Stat. */
  stat: Stat;
}

/** The result of `getChildrenWithData`. */
export interface ChildrenWithData<T = Buffer | null> {
  /** The children, in no particular order. */
  children: ChildWithData<T>[];
  /** The parent's Stat. */
  stat: Stat;
  /** Whether everything was read from one state of the tree. If not, the children were read one by one. */
  atomic: boolean;
}

/** The part of a multiRead that lists the children of a node with their data. `path` includes the chroot. */
export function listWithDataPart(path: string): ReadPart & { type: typeof ExtendedOp.listWithData } {
  return { type: ExtendedOp.listWithData, path, watch: false, filter: ListFilter.all, withStat: true, withData: true };
}

/** Copies data out of a response, because a view would keep the entire network chunk alive. */
function copyOf(data: Uint8Array | null): Buffer | null {
  return data === null ? null : Buffer.from(data);
}

function resultOf({ children: names, stat, stats, data }: ListWithDataResponse): ChildrenWithData {
  if (stats.length !== names.length || data.length !== names.length)
    throw new ProtocolError(`a list of ${names.length} names has ${stats.length} Stats and ${data.length} values`);
  const children = names.map((name, at) => ({
    name,
    data: copyOf(data[at] ?? null),
    stat: withJson(stats[at] as Stat),
  }));
  return { children, stat: withJson(stat), atomic: true };
}

export const listWithData: Operation = {
  code: ExtendedOp.listWithData,
  name: "getChildrenWithData",
  writes: false,
  feature: Feature.keeperReads,
  encode: (writer, { path }) => ListWithDataRequest.write(writer, listWithDataPart(path)),
  decode: (reader) => resultOf(ListWithDataResponse.read(reader)),
};

/** Lists the children with their Stats only, and stores the total size of their data in the request's `number`. */
export const listDataBytes: Operation = {
  ...listWithData,
  encode: (writer, { path }) => ListWithDataRequest.write(writer, { ...listWithDataPart(path), withData: false }),
  decode(reader, request) {
    request.number = ListWithDataResponse.read(reader).stats.reduce((sum, { dataLength }) => sum + 4 + dataLength, 0);
  },
};

/** The decoded result of a part from {@link listWithDataPart}. */
export interface ListWithDataResult {
  type: typeof ExtendedOp.listWithData;
  list: ChildrenWithData;
}

/** A multiRead that contains a {@link listWithDataPart}. Its other parts decode as those of a plain multiRead do. */
export const extendedMultiRead: Operation = {
  code: OpCode.multiRead,
  name: "multiRead",
  writes: false,
  feature: Feature.keeperReads,
  encode: (writer, { detail }) => ExtendedMultiReadRequest.write(writer, detail as ReadPart[]),
  decode: (reader) => {
    const results: object[] = [];
    for (let result = readPartResult(reader); result !== undefined; result = readPartResult(reader)) {
      if (result.type === ExtendedOp.listWithData) results.push({ type: result.type, list: resultOf(result) });
      else results.push(result.type === OpCode.getData ? { ...result, data: copyOf(result.data) } : result);
    }
    return results;
  },
};

/** Decodes the data of each child. `path` is the parent's, relative to the chroot. */
export async function decodeChildren<T>(
  list: ChildrenWithData,
  path: string,
  codec: DataCodec<T>,
): Promise<ChildrenWithData<T>> {
  const children: ChildWithData<T>[] = [];
  for (const { name, data, stat } of list.children)
    children.push({ name, data: await codec.decode(data, childPath(path, name)), stat });
  return { ...list, children };
}

/** The client operations that `getChildrenWithData` needs. */
export interface ChildrenWithDataClient extends TreeClient {
  getData(path: string, options: CallOptions): Promise<GetDataResult>;
  /** Sends {@link listWithData}. */
  listAtomically(options: ConsistencyOptions): Promise<ChildrenWithData>;
}

/**
 * The number of concurrent reads in the fallback. It sends single reads, because the size of a multiRead's response is
 * not known in advance and could exceed a limit.
 */
const MAX_CONCURRENT_READS = 1000;

/** Implements `ZooKeeper.getChildrenWithData`, without the codec. */
export async function getChildrenWithData(
  zk: ChildrenWithDataClient,
  path: string,
  options: ChildrenWithDataOptions,
): Promise<ChildrenWithData> {
  const limits = limitsOf(zk, options);
  const consistency = { linearizable: options.linearizable === true };
  try {
    return await zk.listAtomically({ ...limits(), ...consistency, ...BULK });
  } catch (error) {
    // MARSHALLINGERROR means that the list is too large for one response.
    const hasFallback = error instanceof UnimplementedError || error instanceof MarshallingError;
    if (!hasFallback || options.atomic === true) throw error;
  }
  // A session never goes back in time, so the reads after a linearizable listing need no sync of their own.
  const { children: names, stat } = await zk.listChildren(path, { ...limits(), ...consistency }).all();
  const children: ChildWithData[] = [];
  for (let start = 0; start < names.length; start += MAX_CONCURRENT_READS) {
    const reads = names
      .slice(start, start + MAX_CONCURRENT_READS)
      .map(async (name) => ({ name, ...(await zk.getData(childPath(path, name), { ...limits(), ...BULK })) }));
    for (const read of await Promise.allSettled(reads)) {
      if (read.status === "fulfilled") children.push(read.value);
      else if (!(read.reason instanceof NoNodeError)) throw read.reason;
    }
  }
  return { children, stat, atomic: false };
}
