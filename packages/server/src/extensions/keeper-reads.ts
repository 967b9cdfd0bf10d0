import { type BorrowedBytes, type BorrowedReader, ProtocolError, utf8Read, type Writer } from "@vivarium/core/jute";
import {
  ErrorCode,
  ExtendedOp,
  ListFilter,
  MultiHeader,
  OpCode,
  opName,
  Perms,
  STAT_BYTES,
} from "@vivarium/core/protocol";
import {
  type AuthRegistry,
  type MultiReadLimits,
  MultiReadMeter,
  NO_MULTI_READ_LIMITS,
  NONE,
  type NodeId,
  type NodeStore,
  type ReadableTree,
  type Reads,
  writeChildren,
  writeData,
  writeStat,
} from "../tree/index.ts";
import type { ExtendedCaller } from "./discovery.ts";
import { ListAccess } from "./list-access.ts";

export interface KeeperReadsOptions {
  readonly tree: ReadableTree;
  readonly auth: AuthRegistry;
  readonly reads: Reads;
  /** `listMaxNodes`. */
  readonly maxNodes: number;
  readonly getChildrenMaxBytes: number;
  readonly multiReadLimits: MultiReadLimits;
}

/** One read: a request, or a part of a multiRead. Fields that its type does not have keep their defaults. */
interface Read {
  readonly type: number;
  /** The position of the path in the request. The path is decoded only to set a watch. */
  readonly pathStart: number;
  readonly pathEnd: number;
  readonly watch: boolean;
  filter: number;
  withStat: boolean;
  withData: boolean;
}

/** The state of one request, which all parts of a multiRead share. */
interface Execution {
  readonly caller: ExtendedCaller;
  readonly request: BorrowedBytes;
  readonly writer: Writer;
  readonly access: ListAccess;
  readonly meter: MultiReadMeter;
  /** The reads whose watches are set if the whole request succeeds. */
  readonly watched: Read[];
}

/** The size of a response to op 506 without children: its header, the lengths of three vectors and a Stat. */
const LIST_OVERHEAD_BYTES = 16 + 3 * 4 + STAT_BYTES;

const PART_TYPES = new Set<number>([
  OpCode.exists,
  OpCode.getData,
  OpCode.getChildren,
  OpCode.getChildren2,
  ExtendedOp.filteredList,
  ExtendedOp.listWithData,
]);

/**
 * Executes ClickHouse Keeper's list requests (ops 500 and 506), and the multiRead of a connection that has opted in
 * to the extensions.
 *
 * Both methods return an ErrorCode, and throw a ProtocolError if the request is malformed or exceeds a limit. The caller
 * then discards what they have written. Such a request sets no watch.
 */
export class KeeperReads {
  readonly #options: KeeperReadsOptions;
  readonly #nodes: NodeStore;

  constructor(options: KeeperReadsOptions) {
    this.#options = options;
    this.#nodes = options.tree.nodes;
  }

  /** Executes op 500 or 506. */
  list(type: number, caller: ExtendedCaller, reader: BorrowedReader, writer: Writer): number {
    // Op 500 returns only names, so only the limits of getChildren apply.
    const hasData = type === ExtendedOp.listWithData;
    const execution = this.#begin(
      caller,
      reader,
      writer,
      hasData ? this.#options.multiReadLimits : NO_MULTI_READ_LIMITS,
    );
    // The whole response counts, because the default limit is also the largest response that our client accepts.
    execution.meter.addContent(LIST_OVERHEAD_BYTES);
    const err = this.#execute(parseRead(type, reader), execution);
    this.#setWatches(execution);
    return err;
  }

  /** Executes a multiRead. Each part succeeds or fails separately, and its watch flag takes effect. */
  multiRead(caller: ExtendedCaller, reader: BorrowedReader, writer: Writer): number {
    const execution = this.#begin(caller, reader, writer, this.#options.multiReadLimits);
    for (let header = MultiHeader.read(reader); !header.done; header = MultiHeader.read(reader)) {
      const { type } = header;
      execution.meter.addOp();
      const start = writer.length;
      MultiHeader.write(writer, { type, done: false, err: ErrorCode.OK });
      const err = this.#execute(parseRead(type, reader), execution);
      if (err === ErrorCode.OK) continue;
      writer.truncate(start);
      // ClickHouse cannot parse Apache's form of a failed part, and Apache's clients cannot parse Keeper's.
      const isKeeper = caller.dialect === "keeper";
      MultiHeader.write(writer, { type: isKeeper ? type : OpCode.error, done: false, err });
      if (!isKeeper) writer.int(err);
    }
    MultiHeader.write(writer, { type: -1, done: true, err: -1 });
    this.#setWatches(execution);
    return ErrorCode.OK;
  }

  #begin(caller: ExtendedCaller, reader: BorrowedReader, writer: Writer, limits: MultiReadLimits): Execution {
    const access = new ListAccess(this.#options, caller.authInfo);
    const meter = new MultiReadMeter(limits, writer);
    return { caller, request: reader.bytes, writer, access, meter, watched: [] };
  }

  #setWatches({ caller: { watcher }, request, watched }: Execution): void {
    const { watches, readWork } = this.#options.tree;
    for (const { type, pathStart, pathEnd } of watched) {
      readWork.addText(pathEnd - pathStart);
      const path = utf8Read(request, pathStart, pathEnd);
      if (type === OpCode.exists || type === OpCode.getData) watches.addData(path, watcher);
      else watches.addChild(path, watcher);
    }
  }

  #execute(read: Read, execution: Execution): number {
    const { type, pathStart, pathEnd } = read;
    const { request } = execution;
    this.#options.tree.readWork.addText(pathEnd - pathStart);
    if (read.filter > ListFilter.ephemeral) return ErrorCode.BADARGUMENTS;
    if (type === OpCode.exists && request.subarray(pathStart, pathEnd).includes(0)) return ErrorCode.BADARGUMENTS;
    const node = this.#nodes.find(request, pathStart, pathEnd);
    // This does not count towards `listMaxNodes`, because the size of the request already limits it.
    let err = this.#options.reads.checkAccess(node, Perms.READ, execution.caller, {
      bytes: request,
      start: pathStart,
      end: pathEnd,
    });
    if (err === ErrorCode.OK) err = this.#writeResult(read, node, execution);
    const awaitsCreation = type === OpCode.exists && err === ErrorCode.NONODE;
    if (read.watch && (err === ErrorCode.OK || awaitsCreation)) execution.watched.push(read);
    return err;
  }

  #writeResult(read: Read, node: NodeId, execution: Execution): number {
    const { writer } = execution;
    switch (read.type) {
      case OpCode.exists:
        writeStat(writer, this.#nodes, node);
        return ErrorCode.OK;
      case OpCode.getData:
        execution.meter.addContent(Math.max(0, this.#nodes.dataLength(node)));
        writeData(writer, this.#nodes, node);
        writeStat(writer, this.#nodes, node);
        return ErrorCode.OK;
      default:
        return this.#writeList(read, node, execution);
    }
  }

  #writeList(read: Read, node: NodeId, execution: Execution): number {
    const nodes = this.#nodes;
    const { writer } = execution;
    const hasVectors = read.type === ExtendedOp.listWithData;
    if (read.filter === ListFilter.all && !read.withStat && !read.withData) {
      // Like getChildren, this reveals only names and needs no permission on the children.
      const bytes = 4 * nodes.numChildren(node) + nodes.childNameBytes(node);
      this.#checkNameBytes(bytes);
      execution.meter.addContent(bytes);
      writeChildren(writer, this.#options.tree, node);
      if (read.type !== OpCode.getChildren) writeStat(writer, nodes, node);
      if (hasVectors) this.#writeVectors(read, [], writer);
      return ErrorCode.OK;
    }
    const children = this.#select(node, read.filter, execution.access);
    if (children === null) return ErrorCode.NOAUTH;
    this.#checkListSize(read, children, execution);
    writer.int(children.length);
    for (const child of children) {
      const size = nodes.nameLength(child);
      writer.int(size);
      const at = writer.claim(size);
      nodes.copyName(child, writer.bytes, at);
    }
    writeStat(writer, nodes, node);
    if (hasVectors) this.#writeVectors(read, children, writer);
    return ErrorCode.OK;
  }

  /**
   * Returns the children that pass the filter, or null if the caller may not read one of the children. That includes
   * those that the filter drops, because their absence would reveal whether they are ephemeral.
   */
  #select(parent: NodeId, filter: number, access: ListAccess): NodeId[] | null {
    const nodes = this.#nodes;
    const mayRead = access.childrenOf(parent);
    const children: NodeId[] = [];
    for (let child = nodes.firstChild(parent); child !== NONE; child = nodes.nextSibling(child)) {
      if (!mayRead(child)) return null;
      if (filter === ListFilter.all || nodes.isNormalEphemeral(child) === (filter === ListFilter.ephemeral))
        children.push(child);
    }
    return children;
  }

  #checkListSize(read: Read, children: readonly NodeId[], execution: Execution): void {
    let nameBytes = 0;
    let contentBytes = read.withStat ? STAT_BYTES * children.length : 0;
    for (const child of children) {
      nameBytes += 4 + this.#nodes.nameLength(child);
      if (read.withData) contentBytes += 4 + Math.max(0, this.#nodes.dataLength(child));
    }
    this.#checkNameBytes(nameBytes);
    execution.meter.addContent(nameBytes + contentBytes);
  }

  #checkNameBytes(bytes: number): void {
    if (bytes > this.#options.getChildrenMaxBytes) throw new ProtocolError("the list exceeds getChildrenMaxBytes");
  }

  #writeVectors({ withStat, withData }: Read, children: readonly NodeId[], writer: Writer): void {
    writer.int(withStat ? children.length : 0);
    if (withStat) for (const child of children) writeStat(writer, this.#nodes, child);
    writer.int(withData ? children.length : 0);
    if (withData) for (const child of children) writeData(writer, this.#nodes, child);
  }
}

function parseRead(type: number, reader: BorrowedReader): Read {
  if (!PART_TYPES.has(type)) throw new ProtocolError(`${opName(type)} cannot be part of a multiRead`);
  const size = reader.size();
  if (size === -1) throw new ProtocolError("the path is null, but a path is required");
  const pathStart = reader.skip(size);
  const read: Read = {
    type,
    pathStart,
    pathEnd: pathStart + size,
    watch: reader.bool(),
    filter: ListFilter.all,
    withStat: false,
    withData: false,
  };
  if (type === ExtendedOp.filteredList || type === ExtendedOp.listWithData) read.filter = reader.byte() & 0xff;
  if (type === ExtendedOp.listWithData) {
    read.withStat = reader.bool();
    read.withData = reader.bool();
  }
  return read;
}
