import { unreachable } from "@vivarium/core/base";
import { type BorrowedReader, ProtocolError, peek, Reader } from "@vivarium/core/jute";
import {
  CONFIG_PATH,
  ErrorCode,
  ExtendedOp,
  OpCode,
  opName,
  Perms,
  pathList,
  ReconfigRequest,
  type TxnBody,
  type TxnHeader,
  txnTypeOf,
  type Zxid,
} from "@vivarium/core/protocol";
import type { AuthRegistry } from "../acl/auth-registry.ts";
import type { DataTree } from "../data-tree.ts";
import type { Crc32 } from "../digest/crc32.ts";
import { type ChangeCounts, ChangeRecords } from "./change-records.ts";
import type { Released } from "./entry-memory.ts";
import { MultiDraft, type PrepareContext } from "./multi-draft.ts";
import { type Prepared, TxnDraft } from "./txn-draft.ts";
import { isSingleWrite, readNextMultiOp, readWriteOp, type WriteOp, type WriteRequest } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";
import { WriteValidator } from "./write-validator.ts";

export interface PrepareOptions {
  tree: DataTree;
  auth: AuthRegistry;
  rules: WriteRules;
  /** The zxid of the next transaction: one more than the last. */
  nextZxid: () => Zxid;
  /**
   * Returns the text of the new configuration (with version `zxid`) for a reconfig request, or an ErrorCode to reject
   * it. If omitted, every reconfig fails with RECONFIGDISABLED.
   */
  reconfig?: ((request: WriteRequest, zxid: Zxid) => Uint8Array | number) | undefined;
  /**
   * Prepares an extendedWrite request as a multi, or returns an ErrorCode. It may throw ProtocolError before its first
   * change. If omitted, every such request fails with UNIMPLEMENTED.
   */
  extendedWrite?: ((context: PrepareContext, request: WriteRequest) => TxnBody | number) | undefined;
  crc32?: Crc32 | undefined;
  /**
   * Returns the zxid up to which entries are no longer referenced, so that their memory can be reused. If omitted,
   * entries are garbage-collected.
   */
  released?: Released | undefined;
  /** Receives the number of changes to nodes. */
  stats?: { readonly pipeline: ChangeCounts } | undefined;
}

/**
 * Turns requests into transactions. This is the first step of every write, and runs only on the leader. Requests are
 * validated in the order in which they will be applied, against the state after all earlier transactions. The resulting
 * transaction needs no further validation. A rejected request becomes an error transaction, which also uses a zxid.
 *
 * Invariants: every decodable request, and every multi, gets exactly one transaction and one zxid. `entry` holds the
 * exact bytes that the log and the followers receive. Its digest is the tree digest after the transaction.
 *
 * One difference from Apache: Apache logs an undecodable request as an error transaction with the previous zxid, so
 * that zxid appears twice in its log. Here such a request produces no transaction.
 *
 * @see PrepRequestProcessor
 */
export class Prepare {
  readonly #tree: DataTree;
  readonly #rules: WriteRules;
  readonly #nextZxid: () => Zxid;
  readonly #reconfig: PrepareOptions["reconfig"];
  readonly #extendedWrite: PrepareOptions["extendedWrite"];
  readonly #context: PrepareContext;
  readonly #records: ChangeRecords;
  readonly #validator: WriteValidator;
  readonly #draft: TxnDraft;

  constructor(options: PrepareOptions) {
    const { tree, auth, rules } = options;
    this.#tree = tree;
    this.#rules = rules;
    this.#nextZxid = options.nextZxid;
    this.#reconfig = options.reconfig;
    this.#draft = new TxnDraft(options.released);
    this.#records = new ChangeRecords({ tree, crc32: options.crc32, stats: options.stats });
    this.#validator = new WriteValidator({ tree, records: this.#records, auth, rules });
    this.#extendedWrite = options.extendedWrite;
    this.#context = { tree, rules, records: this.#records, validator: this.#validator, draft: this.#draft };
  }

  /** The number of nodes with changes that are prepared but not applied. */
  get outstandingChanges(): number {
    return this.#records.size;
  }

  /**
   * Returns the request's transaction, or undefined if the request cannot be decoded (a MARSHALLINGERROR without a
   * zxid).
   * @param timeMs the transaction's timestamp, in milliseconds since 1970
   */
  prepare(request: WriteRequest, timeMs: number): Prepared | undefined {
    const { type } = request;
    const bodyBytes =
      type === OpCode.closeSession ? this.#records.ephemeralPathBytes(request.sessionId) : request.reader.remaining;
    const op = isSingleWrite(type) ? tryReadWriteOp(request) : null;
    if (op === undefined || (type === OpCode.reconfig && peek(type, request.reader, readReconfig) === undefined))
      return undefined;
    this.#begin(request, timeMs, bodyBytes);
    return this.#end(op === null ? this.#prepareBody(request) : this.#validator.perform(op, request, this.#draft));
  }

  #begin({ sessionId: clientId, cxid, type }: WriteRequest, timeMs: number, requestBytes: number): void {
    const header: TxnHeader = { clientId, cxid, zxid: this.#nextZxid(), time: timeMs, type: txnTypeOf(type) };
    this.#records.refresh();
    this.#draft.begin(header, requestBytes);
  }

  #end(body: TxnBody | number): Prepared {
    this.#validator.quotas.prepared(this.#draft.header.zxid, typeof body === "number" ? undefined : body);
    if (typeof body === "number") return this.#draft.refused(body);
    return this.#draft.finished(body, this.#tree.digestEnabled ? this.#records.digest : null, multiError(body));
  }

  /**
   * Creates an error transaction for an undecodable request that another server forwarded. That server needs a
   * transaction in order to respond to its client.
   */
  refuse(request: WriteRequest, timeMs: number, err: number): Prepared {
    const { sessionId: clientId, cxid, type } = request;
    const header: TxnHeader = { clientId, cxid, zxid: this.#nextZxid(), time: timeMs, type };
    this.#records.refresh();
    this.#draft.begin(header, 0);
    return this.#draft.refused(err);
  }

  /** To be called once a transaction is applied to the tree. */
  applied(zxid: Zxid): void {
    this.#records.applied(zxid);
    this.#validator.applied(zxid);
    this.#validator.quotas.applied(zxid);
  }

  #prepareBody(request: WriteRequest): TxnBody | number {
    if (request.type === OpCode.multi) return this.#multi(request);
    try {
      switch (request.type) {
        case OpCode.createSession:
          return this.#draft.write({ type: OpCode.createSession, timeOut: request.reader.int() });
        case OpCode.closeSession:
          return this.#closeSession();
        case OpCode.reconfig:
          return this.#prepareReconfig(request);
        case ExtendedOp.extendedWrite:
          return this.#extendedWrite?.(this.#context, request) ?? ErrorCode.UNIMPLEMENTED;
      }
    } catch (error) {
      if (error instanceof ProtocolError) return ErrorCode.MARSHALLINGERROR;
      throw error;
    }
    unreachable(`only writes are prepared, not ${opName(request.type)}`);
  }

  /**
   * Prepares a multi atomically. Each operation sees the changes of the earlier ones, and the first failure rolls all
   * of them back. A marshalling error in one operation fails the whole request.
   */
  #multi(request: WriteRequest): TxnBody | number {
    const multi = new MultiDraft(this.#context, request);
    let err: number = ErrorCode.OK;
    let failedAt = 0;
    let partCount = 0;
    // Operations are decoded one at a time, because keeping all of them would burden the garbage collector.
    for (let op = tryReadNextMultiOp(request); op !== null; op = tryReadNextMultiOp(request)) {
      if (op === undefined) return multi.fail({ partCount, failedAt, err: ErrorCode.MARSHALLINGERROR });
      if (err === ErrorCode.OK) {
        multi.beginPart(partCount);
        err = multi.perform(op);
        failedAt = partCount;
      }
      partCount++;
    }
    const failure = err === ErrorCode.OK ? multi.checkQuotas() : { failedAt, err };
    return failure === undefined ? multi.finish() : multi.fail({ partCount, ...failure });
  }

  /**
   * Prepares a closeSession without checking the session. Both expiry and an explicit close arrive here, and a second
   * close has no effect.
   */
  #closeSession(): TxnBody {
    const { header, writer } = this.#draft;
    const listAt = writer.claim(4);
    writer.setInt(listAt, this.#records.endSession(header.clientId, header.zxid, writer));
    return { type: OpCode.closeSession, paths2Delete: pathList.read(new Reader(writer.bytes, listAt, writer.length)) };
  }

  #prepareReconfig(request: WriteRequest): TxnBody | number {
    if (this.#reconfig === undefined) return ErrorCode.RECONFIGDISABLED;
    const sessionError = this.#rules.checkSession(request, false);
    if (sessionError !== ErrorCode.OK) return sessionError;
    const config = this.#reconfig(request, this.#draft.header.zxid);
    if (typeof config === "number") return config;
    const node = this.#records.find(CONFIG_PATH);
    if (node === undefined) return ErrorCode.NONODE;
    if (!this.#validator.hasPermission(node, Perms.WRITE, request)) return ErrorCode.NOAUTH;
    return this.#validator.writeData(OpCode.reconfig, node, { data: config, version: -1 }, this.#draft);
  }
}

function tryReadWriteOp({ type, reader }: WriteRequest): WriteOp | undefined {
  try {
    return readWriteOp(type, reader);
  } catch (error) {
    if (error instanceof ProtocolError) return undefined;
    throw error;
  }
}

/** Returns null at the end of the multi, and undefined if it is malformed. */
function tryReadNextMultiOp({ reader }: WriteRequest): WriteOp | null | undefined {
  try {
    return readNextMultiOp(reader);
  } catch (error) {
    if (error instanceof ProtocolError) return undefined;
    throw error;
  }
}

const readReconfig = (_type: number, reader: BorrowedReader) => ReconfigRequest.read(reader);

function multiError(body: TxnBody): number {
  if (body.type !== OpCode.multi) return ErrorCode.OK;
  for (const part of body.txns) if (part.type === OpCode.error && part.err !== ErrorCode.OK) return part.err;
  return ErrorCode.OK;
}
