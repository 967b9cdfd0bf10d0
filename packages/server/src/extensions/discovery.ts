import { type BorrowedReader, utf8Read, type Writer } from "@vivarium/core/jute";
import { ErrorCode, Feature, Stat, TENANT_REPORT_PATH, VIRTUAL_CZXID, VirtualPath } from "@vivarium/core/protocol";
import type { Caller } from "../tree/index.ts";
import type { StreamCaller } from "./write-streams.ts";

/**
 * The variant of the protocol that a connection uses for multi and multiRead. It starts as "apache", and changes when
 * the client reads a virtual node: "keeper" for Keeper's feature flags, "vivarium" for `/zookeeper/extensions`.
 */
export type Dialect = "apache" | "keeper" | "vivarium";

/** The connection that sent a request, with the state that the extensions keep for it. */
export interface ExtendedCaller extends Caller, StreamCaller {
  dialect: Dialect;
}

/** What the virtual nodes report. */
export interface DiscoverySource {
  features(caller: ExtendedCaller): readonly Feature[];
  /** Whether Keeper's nodes are served. */
  servesKeeper(): boolean;
  readonly supportsTtlNodes: boolean;
  readonly enforcesQuotas: boolean;
  /**
   * Whether ClickHouse is told to batch its reads. It then expects no limit on the size of a request or a response, so
   * tables that it can read from Apache ZooKeeper may become unreadable.
   */
  readonly announcesMultiRead: boolean;
  /** The size of the largest request of any type. ClickHouse sends none that is larger. */
  readonly maxRequestBytes: number;
}

/** Keeper's feature flags in the order of their bits, each with the condition under which it is set. */
const KEEPER_FLAGS = {
  FILTERED_LIST: Feature.keeperReads,
  MULTI_READ: "multiRead",
  CHECK_NOT_EXISTS: Feature.keeperWrites,
  CREATE_IF_NOT_EXISTS: Feature.keeperWrites,
  REMOVE_RECURSIVE: Feature.keeperWrites,
  MULTI_WATCHES: "multiRead",
  CHECK_STAT: "never",
  PERSISTENT_WATCHES: "always",
  CREATE_WITH_STATS: "always",
  TRY_REMOVE: "never",
  LIST_WITH_STAT_AND_DATA: Feature.keeperReads,
  GET_CHILDREN_RECURSIVE: "never",
  CREATE_TTL: "ttlNodes",
  CREATE_CONTAINER: "always",
  MAX_REQUEST_SIZE: "always",
} as const;

const PATH_LENGTHS = new Set(Object.values(VirtualPath).map((path) => path.length));

const EXTENSIONS_PATH = ascii(VirtualPath.extensions);
const REPORT_PATH = ascii(TENANT_REPORT_PATH);

const VIRTUAL_STAT: Stat = {
  czxid: VIRTUAL_CZXID,
  mzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0n,
  dataLength: 0,
  numChildren: 0,
  pzxid: 0,
};

/**
 * Whether a getData request is well-formed and reads `/zookeeper/extensions`. It does not move the reader, and one
 * comparison rejects a path of any other length.
 */
export function readsExtensionsNode(reader: BorrowedReader): boolean {
  return readsPath(reader, EXTENSIONS_PATH);
}

/** Like {@link readsExtensionsNode}, for the node that reports the usage of tenants. */
export function readsTenantReport(reader: BorrowedReader): boolean {
  return readsPath(reader, REPORT_PATH);
}

function readsPath({ bytes, view, offset, end }: BorrowedReader, path: Uint8Array): boolean {
  const { length } = path;
  const pathAt = offset + 4;
  // The watch flag follows the path.
  if (end <= pathAt + length || view.getInt32(offset) !== length) return false;
  for (let i = 0; i < length; i++) if (bytes[pathAt + i] !== path[i]) return false;
  return true;
}

/**
 * Answers a getData request without looking at the tree. A virtual node has no ACL and sets no watch.
 *
 * @param reader positioned at a well-formed request
 * @returns OK if the path is a virtual node, otherwise NONODE
 */
export function readVirtualNode(
  source: DiscoverySource,
  caller: ExtendedCaller,
  reader: BorrowedReader,
  writer: Writer,
): number {
  const length = reader.size();
  // Most missing paths are rejected here, without decoding them.
  if (!PATH_LENGTHS.has(length)) return ErrorCode.NONODE;
  const data = dataOf(utf8Read(reader.bytes, reader.offset, reader.offset + length), source, caller);
  return data === null ? ErrorCode.NONODE : writeVirtualNode(writer, data);
}

/** Writes the body of the reply to a getData request for a virtual node, and returns OK. */
export function writeVirtualNode(writer: Writer, data: Uint8Array): number {
  writer.buffer(data);
  Stat.write(writer, { ...VIRTUAL_STAT, dataLength: data.length });
  return ErrorCode.OK;
}

/** Returns the data of a virtual node, or null for any other path, and switches the connection's dialect. */
function dataOf(path: string, source: DiscoverySource, caller: ExtendedCaller): Uint8Array | null {
  if (path === VirtualPath.extensions) {
    caller.dialect = "vivarium";
    return ascii(source.features(caller).join("\n"));
  }
  if (path === VirtualPath.enforceQuota) return ascii(String(source.enforcesQuotas));
  if (!source.servesKeeper()) return null;
  if (path === VirtualPath.keeperMaxRequestSize) return ascii(String(source.maxRequestBytes));
  if (path !== VirtualPath.keeperFeatureFlags) return null;
  if (caller.dialect === "apache") caller.dialect = "keeper";
  return keeperFlags(source, caller);
}

/** Flag 0 is the highest bit of the first byte. */
function keeperFlags(source: DiscoverySource, caller: ExtendedCaller): Uint8Array {
  const conditions = new Set<string>(["always", ...source.features(caller)]);
  if (source.supportsTtlNodes) conditions.add("ttlNodes");
  if (source.announcesMultiRead) conditions.add("multiRead");
  let bits = 0;
  for (const [flag, condition] of Object.values(KEEPER_FLAGS).entries()) {
    if (conditions.has(condition)) bits |= 0x8000 >> flag;
  }
  return Uint8Array.of(bits >> 8, bits & 0xff);
}

function ascii(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
