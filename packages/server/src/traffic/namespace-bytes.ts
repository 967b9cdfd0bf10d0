import { type BorrowedBytes, type BorrowedReader, Reader, utf8Read, type Writer } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, OpCode, readPartResult, type TxnBody } from "@vivarium/core/protocol";
import { Distribution, type ServerStats } from "../metrics/index.ts";
import { pathsOf, type Read, type TrafficHost } from "../requests/index.ts";
import { NONE as NO_NODE, type NodeStore } from "../tree/index.ts";
import { MAX_KEPT_CHARS, truncatedCopy } from "./request-hook.ts";

const STAT_BYTES = 68;
const SIZE_BYTES = 4;
const SLASH = 0x2f;
const MULTI_HEADER_BYTES = 9;
/** The number of namespaces with separate metrics. Deleted ones make way, and further ones are counted as `OTHERS`. */
const MAX_NAMESPACES = 100;
const OTHERS = "_others";

type Sums = Map<string, Distribution>;

/**
 * The most recently used namespace. `root` includes the leading slash. `sums` detects a reset by `srst`, which replaces
 * the map.
 */
interface CachedNamespace {
  readonly sums: Sums | null;
  readonly root: string;
  readonly sum: Distribution | null;
}

const NONE: CachedNamespace = { sums: null, root: "", sum: null };

/**
 * Collects the metrics read_per_namespace and write_per_namespace: the bytes of each read and applied write, by
 * top-level path. Sizes are computed as in Apache ZooKeeper.
 *
 * This runs for every request. The last namespace is cached, so consecutive requests to it allocate no string.
 *
 * @see DataTree.updateReadStat
 */
export class NamespaceBytes {
  readonly #stats: ServerStats;
  readonly #nodes: NodeStore;
  readonly #maxNamespaces: number;
  /** False while every namespace with metrics is known to exist. Any can have been deleted between two terms. */
  #mayHaveDeleted = true;
  #lastReadNamespace = NONE;
  #lastWriteNamespace = NONE;

  constructor({ stats, tree }: TrafficHost, maxNamespaces = MAX_NAMESPACES) {
    this.#nodes = tree.nodes;
    this.#stats = stats;
    this.#maxNamespaces = maxNamespaces;
  }

  wrapRead(read: Read): Read {
    return (connection, type, reader, out) => {
      const recordAt = reader.offset;
      const bodyAt = out.length;
      const err = read(connection, type, reader, out);
      if (err !== ErrorCode.OK) return err;
      reader.offset = recordAt;
      const bytes = bytesOfReply(type, out, bodyAt);
      if (bytes > 0) this.#countRead(reader, bytes);
      else if (type === OpCode.multiRead)
        this.#countParts(pathsOf(type, reader), new Reader(out.bytes, bodyAt, out.length));
      return err;
    };
  }

  #countRead(reader: BorrowedReader, replyBytes: number): void {
    const pathBytes = reader.int();
    const { bytes, offset } = reader;
    const sums = this.#stats.readBytes;
    if (this.#lastReadNamespace.sums !== sums || !isUnder(this.#lastReadNamespace.root, bytes, offset, pathBytes))
      this.#lastReadNamespace = this.#find(sums, utf8Read(bytes, offset, offset + pathBytes));
    this.#lastReadNamespace.sum?.add(pathBytes + replyBytes);
  }

  #countParts(paths: readonly string[], reply: Reader): void {
    for (const path of paths) {
      const bodyAt = reply.offset + MULTI_HEADER_BYTES;
      const part = readPartResult(reply);
      if (part === undefined) return;
      if (part.type === OpCode.error) continue;
      let bytes = reply.offset - bodyAt;
      if (part.type === OpCode.getData) bytes = (part.data?.length ?? 0) + STAT_BYTES;
      if (part.type === OpCode.getChildren || part.type === OpCode.getChildren2)
        bytes = part.children.join("").length + STAT_BYTES;
      this.#find(this.#stats.readBytes, path).sum?.add(path.length + bytes);
    }
  }

  applied(body: TxnBody): void {
    switch (body.type) {
      case OpCode.create:
      case OpCode.create2:
      case OpCode.createContainer:
      case OpCode.createTTL:
      case OpCode.setData:
      case OpCode.reconfig:
        return this.#countWrite(body.path, body.data?.length ?? 0);
      case OpCode.delete:
      case OpCode.deleteContainer:
        return this.#countDelete(body.path);
      case OpCode.closeSession:
        for (const path of body.paths2Delete ?? []) this.#countDelete(path);
        return;
      case OpCode.multi:
        if (body.txns.every(({ type }) => type !== OpCode.error)) for (const part of body.txns) this.applied(part);
    }
  }

  #countDelete(path: string): void {
    this.#countWrite(path, 0);
    if (path.lastIndexOf("/") > 0) return;
    this.#mayHaveDeleted = true;
    // A namespace that is cached as `OTHERS` may now get its own metrics.
    this.#lastReadNamespace = this.#lastWriteNamespace = NONE;
  }

  #countWrite(path: string, dataBytes: number): void {
    const sums = this.#stats.writeBytes;
    const { root } = this.#lastWriteNamespace;
    const isSame = path.startsWith(root) && (path.length === root.length || path.charCodeAt(root.length) === SLASH);
    if (this.#lastWriteNamespace.sums !== sums || !isSame) this.#lastWriteNamespace = this.#find(sums, path);
    this.#lastWriteNamespace.sum?.add(path.length + dataBytes);
  }

  #find(sums: Sums, path: string): CachedNamespace {
    const end = path.indexOf("/", 1);
    const root = end === -1 ? path : path.slice(0, end);
    const name = root.slice(1, 1 + MAX_KEPT_CHARS);
    return name === "" ? NONE : { sums, root, sum: sums.get(name) ?? this.#addNamespace(sums, name) };
  }

  #addNamespace(sums: Sums, name: string): Distribution {
    if (sums.size >= this.#maxNamespaces && this.#mayHaveDeleted) this.#dropDeleted();
    const key = sums.size - Number(sums.has(OTHERS)) < this.#maxNamespaces ? truncatedCopy(name) : OTHERS;
    return sums.getOrInsertComputed(key, () => new Distribution());
  }

  #dropDeleted(): void {
    for (const sums of [this.#stats.readBytes, this.#stats.writeBytes]) {
      for (const name of sums.keys())
        if (name !== OTHERS && this.#nodes.findPath(`/${name}`) === NO_NODE) sums.delete(name);
    }
    this.#mayHaveDeleted = false;
    this.#lastReadNamespace = this.#lastWriteNamespace = NONE;
  }
}

/**
 * The size of the data or child names plus a Stat, even if none was requested; 0 for request types that are not
 * counted.
 */
function bytesOfReply(type: number, out: Writer, bodyAt: number): number {
  const bodyBytes = out.length - bodyAt;
  if (type === OpCode.getData) return bodyBytes - SIZE_BYTES;
  if (type === OpCode.exists) return bodyBytes;
  if (type === ExtendedOp.filteredList || type === ExtendedOp.listWithData) return bodyBytes;
  if (type === ExtendedOp.listChildren || type === ExtendedOp.listWaiters) return bodyBytes;
  if (type === ExtendedOp.findChildren) return bodyBytes;
  if (type !== OpCode.getChildren && type !== OpCode.getChildren2) return 0;
  return bodyBytes - SIZE_BYTES * (1 + out.view.getInt32(bodyAt)) + (type === OpCode.getChildren ? STAT_BYTES : 0);
}

/**
 * Whether the encoded path is `root` or below it. Always false for a non-ASCII root, which falls back to a map lookup.
 */
function isUnder(root: string, bytes: BorrowedBytes, start: number, size: number): boolean {
  if (size < root.length || (size > root.length && bytes[start + root.length] !== SLASH)) return false;
  for (let at = 1; at < root.length; at++) {
    const charCode = root.charCodeAt(at);
    if (charCode !== bytes[start + at] || charCode > 0x7f) return false;
  }
  return true;
}
