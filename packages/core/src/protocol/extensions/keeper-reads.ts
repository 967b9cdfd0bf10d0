/** The records of ClickHouse Keeper's list requests, and of a multiRead that may contain them. */
import {
  bool,
  bufferView,
  byte,
  type Codec,
  type CopyingCodec,
  type Infer,
  ProtocolError,
  type Reader,
  record,
  ustring,
  vector,
} from "../../jute/index.ts";
import { MultiHeader } from "../multi.ts";
import { ExtendedOp, OpCode, opName } from "../op-code.ts";
import { WatchedPathRequest } from "../records.ts";
import { Stat } from "../stat.ts";

/** Which children ops 500 and 506 list. Containers and TTL nodes count as persistent. */
export const ListFilter = { all: 0, persistent: 1, ephemeral: 2 } as const;

/** Op 500. Its response is that of getChildren2. */
export const FilteredListRequest = record({ path: ustring, watch: bool, filter: byte });

/** Op 506. */
export const ListWithDataRequest = record({ ...FilteredListRequest.fields, withStat: bool, withData: bool });

/**
 * `stats` and `data` are parallel to `children`, or empty if they were not requested. The entries of `data` are views of
 * the reader's memory.
 */
export const ListWithDataResponse = record({
  children: vector(ustring),
  stat: Stat,
  stats: vector(Stat),
  data: vector(bufferView),
});
export type ListWithDataResponse = Infer<typeof ListWithDataResponse>;

const Names = record({ children: vector(ustring) });
const NamesAndStat = record({ ...Names.fields, stat: Stat });

/** The request and result records of each part of an extended multiRead. */
const PARTS = {
  [OpCode.exists]: { request: WatchedPathRequest, result: record({ stat: Stat }) },
  [OpCode.getData]: { request: WatchedPathRequest, result: record({ data: bufferView, stat: Stat }) },
  [OpCode.getChildren]: { request: WatchedPathRequest, result: Names },
  [OpCode.getChildren2]: { request: WatchedPathRequest, result: NamesAndStat },
  [ExtendedOp.filteredList]: { request: FilteredListRequest, result: NamesAndStat },
  [ExtendedOp.listWithData]: { request: ListWithDataRequest, result: ListWithDataResponse },
} as const;
type Parts = typeof PARTS;

/** One operation of an extended multiRead. */
export type ReadPart = { [Type in keyof Parts]: { type: Type } & Infer<Parts[Type]["request"]> }[keyof Parts];

/** The result of one operation of an extended multiRead. Node data is a view of the reader's memory. */
export type ReadPartResult =
  | { [Type in keyof Parts]: { type: Type } & Infer<Parts[Type]["result"]> }[keyof Parts]
  | { type: typeof OpCode.error; err: number };

function codecsOf(type: number): { request: CopyingCodec<object>; result: Codec<object> } {
  const codecs = (PARTS as Record<number, { request: CopyingCodec<object>; result: Codec<object> }>)[type];
  if (codecs === undefined) throw new ProtocolError(`${opName(type)} cannot be part of a multiRead`);
  return codecs;
}

/** A multiRead from a connection that has opted in to the extensions. */
export const ExtendedMultiReadRequest: CopyingCodec<ReadPart[]> = {
  write(writer, parts) {
    for (const part of parts) {
      MultiHeader.write(writer, { type: part.type, done: false, err: -1 });
      codecsOf(part.type).request.write(writer, part);
    }
    MultiHeader.write(writer, { type: -1, done: true, err: -1 });
  },
  read(reader) {
    const parts: ReadPart[] = [];
    for (let header = MultiHeader.read(reader); !header.done; header = MultiHeader.read(reader)) {
      parts.push({ type: header.type, ...codecsOf(header.type).request.read(reader) } as ReadPart);
    }
    return parts;
  },
};

/**
 * Reads the next result of a multiRead response, or returns undefined at its end. It accepts both forms of a failed
 * part: Apache ZooKeeper writes type -1 and repeats the error code as a body, and Keeper writes the part's type and no
 * body.
 */
export function readPartResult(reader: Reader): ReadPartResult | undefined {
  const { type, done, err } = MultiHeader.read(reader);
  if (done) return undefined;
  if (type === OpCode.error) return { type, err: reader.int() };
  if (err !== 0) return { type: OpCode.error, err };
  return { type, ...codecsOf(type).result.read(reader) } as ReadPartResult;
}
