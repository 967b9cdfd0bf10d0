import {
  type BorrowedBytes,
  type BorrowedReader,
  ProtocolError,
  utf8Length,
  utf8Read,
  utf8Write,
  type Writer,
} from "@vivarium/core/jute";
import {
  ErrorCode,
  GetACLResponse,
  type Id,
  MultiHeader,
  OpCode,
  opName,
  Perms,
  WhoAmIResponse,
} from "@vivarium/core/protocol";
import { type AclTable, OPEN_ACL_ID } from "../acl/acl-table.ts";
import { type AuthRegistry, hasPathRules, maskDigests } from "../acl/auth-registry.ts";
import type { Roles } from "../acl/roles.ts";
import type { Tenants } from "../acl/tenants.ts";
import { NONE, type NodeId, type NodeStore } from "../store/node-store.ts";
import type { Watcher } from "../watches/watch-index.ts";
import { executeWatchRequest, type WatchCaller } from "../watches/watch-requests.ts";
import type { WatchTable } from "../watches/watch-table.ts";
import type { WorkMeter } from "../work-meter.ts";
import { MultiReadLimitError, type MultiReadLimits, MultiReadMeter, NO_MULTI_READ_LIMITS } from "./multi-read-meter.ts";
import { writeChildren, writeData, writeStat } from "./node-reply.ts";

/** The connection that sent a request. */
export interface Caller {
  readonly sessionId: bigint;
  readonly authInfo: readonly Id[];
  readonly watcher: Watcher;
}

/** A path of a request, which stays encoded as `bytes[start, end)`. */
interface EncodedPath {
  readonly bytes: BorrowedBytes;
  readonly start: number;
  readonly end: number;
}

/** The part of the tree that reads need. @see DataTree */
export interface ReadableTree {
  readonly nodes: NodeStore;
  readonly watches: WatchTable;
  readonly acls: AclTable;
  readonly roles: Roles | null;
  readonly tenants: Tenants;
  readonly readWork: WorkMeter;
  writeEphemerals(sessionId: bigint, prefix: Uint8Array, writer: Writer): number;
}

/**
 * Executes requests that do not change the tree. The response body is written directly from the tree's memory into the
 * connection's send buffer, and a path is decoded to a string only to set a watch. The caller must check the session
 * first.
 *
 * `execute` returns an ErrorCode, and writes nothing unless that is OK. It calls `caller.watcher.process` only for
 * setWatches and setWatches2, which have no response body. Those events must precede the response, so write the
 * ReplyHeader of these two after the call.
 *
 * @see FinalRequestProcessor
 */
export class Reads {
  readonly #tree: ReadableTree;
  readonly #nodes: NodeStore;
  readonly #auth: AuthRegistry;
  readonly #multiReadLimits: MultiReadLimits;
  readonly #getChildrenMaxBytes: number;
  readonly #onTooLarge: ((setting: string) => void) | undefined;
  // The position of the current request's path in its frame. Returning a pair would allocate for each request.
  #pathStart = 0;
  #pathEnd = 0;

  constructor(options: {
    tree: ReadableTree;
    auth: AuthRegistry;
    multiReadLimits?: MultiReadLimits;
    getChildrenMaxBytes?: number;
    /** Called with the name of the limit for which a request is refused. */
    onTooLarge?: (setting: string) => void;
  }) {
    this.#onTooLarge = options.onTooLarge;
    this.#getChildrenMaxBytes = options.getChildrenMaxBytes ?? Number.POSITIVE_INFINITY;
    this.#multiReadLimits = options.multiReadLimits ?? NO_MULTI_READ_LIMITS;
    this.#tree = options.tree;
    this.#nodes = options.tree.nodes;
    this.#auth = options.auth;
  }

  /** Executes the request in `reader` and returns an ErrorCode. An undecodable request gives MARSHALLINGERROR. */
  execute(type: number, caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const start = writer.length;
    try {
      const err = this.#dispatch(type, caller, reader, writer);
      if (err !== ErrorCode.OK) writer.truncate(start);
      return err;
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      writer.truncate(start);
      return this.refuse(type, error);
    }
  }

  /** Returns the ErrorCode for a read that has thrown `error`. */
  refuse(type: number, error: ProtocolError): number {
    // A list that is sent alone keeps MARSHALLINGERROR, on which our client reads the children one by one.
    if (type !== OpCode.multiRead || !(error instanceof MultiReadLimitError)) return ErrorCode.MARSHALLINGERROR;
    this.#onTooLarge?.(error.setting);
    return ErrorCode.BADARGUMENTS;
  }

  #dispatch(type: number, caller: Caller, reader: BorrowedReader, writer: Writer): number {
    switch (type) {
      case OpCode.getData:
        return this.#getData(caller, reader, writer);
      case OpCode.exists:
        return this.#exists(caller, reader, writer);
      case OpCode.getChildren:
      case OpCode.getChildren2:
        return this.#getChildren(type, caller, reader, writer);
      case OpCode.getACL:
        return this.#getACL(caller, reader, writer);
      case OpCode.getAllChildrenNumber:
        return this.#getAllChildrenNumber(caller, reader, writer);
      case OpCode.getEphemerals:
        return this.#getEphemerals(caller, reader, writer);
      case OpCode.multiRead:
        return this.#multiRead(caller, reader, writer);
      case OpCode.sync:
        return sync(reader, writer);
      case OpCode.whoAmI:
        WhoAmIResponse.write(writer, { clientInfo: this.#auth.clientInfo(caller.authInfo) });
        return ErrorCode.OK;
      default:
        return executeWatchRequest(this.#tree, type, this.#watchCaller(caller), reader, writer);
    }
  }

  #watchCaller({ watcher, authInfo }: Caller): WatchCaller {
    return { watcher, isBarred: (path) => this.#auth.isBarred(this.#tree.tenants, path, authInfo) };
  }

  #getData(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    this.#readPath(reader);
    const watch = reader.bool();
    const node = this.#find(reader);
    const err = this.#checkAccess(node, Perms.READ, caller, reader);
    if (err !== ErrorCode.OK) return err;
    if (watch) this.#tree.watches.addData(this.#path(reader), caller.watcher);
    writeData(writer, this.#nodes, node);
    writeStat(writer, this.#nodes, node);
    return ErrorCode.OK;
  }

  /** Sets the watch even if the result is NONODE, because exists can watch for a node's creation. */
  #exists(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    this.#readPath(reader);
    const watch = reader.bool();
    if (this.#pathHasNul(reader)) return ErrorCode.BADARGUMENTS;
    const node = this.#find(reader);
    const err = this.#checkAccess(node, Perms.READ, caller, reader);
    if (err === ErrorCode.NOAUTH) return err;
    if (watch) this.#tree.watches.addData(this.#path(reader), caller.watcher);
    if (err === ErrorCode.OK) writeStat(writer, this.#nodes, node);
    return err;
  }

  #getChildren(type: number, caller: Caller, reader: BorrowedReader, writer: Writer): number {
    this.#readPath(reader);
    const watch = reader.bool();
    const node = this.#find(reader);
    const err = this.#checkAccess(node, Perms.READ, caller, reader);
    if (err !== ErrorCode.OK) return err;
    this.checkListable(node);
    if (watch) this.#tree.watches.addChild(this.#path(reader), caller.watcher);
    writeChildren(writer, this.#tree, node);
    if (type === OpCode.getChildren2) writeStat(writer, this.#nodes, node);
    return ErrorCode.OK;
  }

  /** Returns the size of the node's list of children. @throws ProtocolError above `getChildrenMaxBytes` */
  checkListable(node: NodeId): number {
    const bytes = 4 * this.#nodes.numChildren(node) + this.#nodes.childNameBytes(node);
    if (bytes <= this.#getChildrenMaxBytes) return bytes;
    this.#onTooLarge?.("getChildrenMaxBytes");
    throw new ProtocolError(`the list of children is too large: ${bytes} bytes`);
  }

  #getACL(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    this.#readPath(reader);
    const node = this.#find(reader);
    const err = this.#checkAccess(node, Perms.READ | Perms.ADMIN, caller, reader);
    if (err !== ErrorCode.OK) return err;
    const acl = this.#tree.acls.get(this.#nodes.aclId(node));
    const maySeeAll = this.#checkAccess(node, Perms.ADMIN, caller, reader) === ErrorCode.OK;
    GetACLResponse.fields.acl.write(writer, maySeeAll ? [...acl] : maskDigests(acl));
    writeStat(writer, this.#nodes, node);
    return ErrorCode.OK;
  }

  #getAllChildrenNumber(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    this.#readPath(reader);
    const node = this.#find(reader);
    const err = this.#checkAccess(node, Perms.READ, caller, reader);
    if (err !== ErrorCode.OK) return err;
    // Apache stores the root twice, as "" and as "/". A request for "" counts "/" as a descendant.
    const otherRoot = this.#pathStart === this.#pathEnd ? 1 : 0;
    writer.int(this.#nodes.descendants(node) + otherRoot);
    return ErrorCode.OK;
  }

  #getEphemerals(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const prefix = reader.nullableUstring() ?? "";
    // Invalid UTF-8 in the request must match as U+FFFD, so the prefix is encoded again.
    const text = isBlankOrRoot(prefix) ? "" : prefix;
    const bytes = new Uint8Array(utf8Length(text));
    utf8Write(text, bytes, 0);
    const countAt = writer.claim(4);
    writer.setInt(countAt, this.#tree.writeEphemerals(caller.sessionId, bytes, writer));
    return ErrorCode.OK;
  }

  /**
   * Each operation succeeds or fails separately. The whole request fails only if it is malformed or exceeds a limit.
   * Sets no watches.
   */
  #multiRead(caller: Caller, reader: BorrowedReader, writer: Writer): number {
    const meter = new MultiReadMeter(this.#multiReadLimits, writer);
    for (let header = MultiHeader.read(reader); !header.done; header = MultiHeader.read(reader)) {
      meter.addOp();
      const { type } = header;
      if (type !== OpCode.getData && type !== OpCode.getChildren) {
        throw new ProtocolError(`${opName(type)} cannot be part of a multiRead`);
      }
      this.#readPath(reader);
      this.#tree.readWork.addText(this.#pathEnd - this.#pathStart);
      reader.bool();
      this.#readOne(type, caller, reader, writer, meter);
    }
    MultiHeader.write(writer, { type: -1, done: true, err: -1 });
    return ErrorCode.OK;
  }

  #readOne(type: number, caller: Caller, reader: BorrowedReader, writer: Writer, meter: MultiReadMeter): void {
    const node = this.#find(reader);
    const err = this.#checkAccess(node, Perms.READ, caller, reader);
    MultiHeader.write(writer, { type: err === ErrorCode.OK ? type : OpCode.error, done: false, err });
    if (err !== ErrorCode.OK) {
      writer.int(err);
    } else if (type === OpCode.getChildren) {
      meter.addContent(this.checkListable(node));
      writeChildren(writer, this.#tree, node);
    } else {
      meter.addContent(Math.max(0, this.#nodes.dataLength(node)));
      writeData(writer, this.#nodes, node);
      writeStat(writer, this.#nodes, node);
    }
  }

  #readPath(reader: BorrowedReader): void {
    const size = reader.size();
    if (size === -1) throw new ProtocolError("the path is null, but a path is required");
    this.#pathStart = reader.skip(size);
    this.#pathEnd = this.#pathStart + size;
  }

  #find(reader: BorrowedReader): NodeId {
    return this.#nodes.find(reader.bytes, this.#pathStart, this.#pathEnd);
  }

  #path(reader: BorrowedReader): string {
    return utf8Read(reader.bytes, this.#pathStart, this.#pathEnd);
  }

  #pathHasNul(reader: BorrowedReader): boolean {
    for (let i = this.#pathStart; i < this.#pathEnd; i++) if (reader.bytes[i] === 0) return true;
    return false;
  }

  /** Like {@link checkAccess} for the current request's path. It allocates nothing without roles and tenants. */
  #checkAccess(node: NodeId, perms: number, caller: Caller, { bytes }: BorrowedReader): number {
    if (!hasPathRules(this.#tree)) return this.#checkAcl(node, perms, caller);
    return this.checkAccess(node, perms, caller, { bytes, start: this.#pathStart, end: this.#pathEnd });
  }

  /**
   * Checks that the node exists and that the caller has one of `perms`. Returns NONODE, NOAUTH or OK.
   * @param at the path at which the node was looked up
   */
  checkAccess(node: NodeId, perms: number, caller: Caller, at: EncodedPath): number {
    const tree = this.#tree;
    if (!hasPathRules(tree)) return this.#checkAcl(node, perms, caller);
    const path = utf8Read(at.bytes, at.start, at.end);
    if (node === NONE)
      return this.#auth.isBarred(tree.tenants, path, caller.authInfo) ? ErrorCode.NOAUTH : ErrorCode.NONODE;
    const acl = tree.acls.get(this.#nodes.aclId(node));
    return this.#auth.permits(tree, { path, acl }, perms, caller.authInfo, tree.readWork)
      ? ErrorCode.OK
      : ErrorCode.NOAUTH;
  }

  #checkAcl(node: NodeId, perms: number, caller: Caller): number {
    if (node === NONE) return ErrorCode.NONODE;
    const { acls, readWork } = this.#tree;
    const aclId = this.#nodes.aclId(node);
    if (aclId === OPEN_ACL_ID) return ErrorCode.OK;
    return this.#auth.checkACL(acls.get(aclId), perms, caller.authInfo, readWork) ? ErrorCode.OK : ErrorCode.NOAUTH;
  }
}

/**
 * Whether a prefix is empty or "/". It ignores surrounding whitespace as Java's String.trim defines it: all characters
 * from U+0000 to U+0020.
 */
function isBlankOrRoot(prefix: string): boolean {
  let slashes = 0;
  for (let i = 0; i < prefix.length; i++) {
    if (prefix.charCodeAt(i) <= 0x20) continue;
    if (prefix[i] !== "/" || ++slashes > 1) return false;
  }
  return true;
}

/** Echoes the path, even if it is null. The request pipeline is responsible for waiting for the leader. */
function sync(reader: BorrowedReader, writer: Writer): number {
  writer.ustring(reader.nullableUstring());
  return ErrorCode.OK;
}
