/**
 * From request to transaction: the first step of every write, on the leader only. Requests are judged in the order in
 * which they will be applied, by the tree as it will be when their turn comes; what comes out says what to do and needs
 * no more judging. A refused request becomes an error transaction, which takes a zxid like any other.
 *
 * Invariants: every request that can be decoded gets exactly one transaction and one zxid, and so does every multi;
 * `entry` is the transaction byte for byte as the log and the followers get it; the digest in it is the tree's after
 * applying it.
 *
 * It differs from Apache in one thing: there a request that cannot be decoded becomes an error transaction under the
 * zxid of the one before, which makes a log with the same zxid twice. Here it leaves nothing behind.
 *
 * Source: client protocol facts, section 10; disk format facts, section 4.1. @see PrepRequestProcessor
 */
import { broken } from "@vivarium/core/base";
import { ProtocolError, type Reader } from "@vivarium/core/jute";
import {
  CONFIG_PATH,
  ErrorCode,
  OpCode,
  opName,
  Perms,
  ReconfigRequest,
  type TxnBody,
  type TxnHeader,
  type Zxid,
} from "@vivarium/core/protocol";
import type { AuthRegistry } from "./auth/auth-registry.ts";
import { ChangeRecords } from "./change-records.ts";
import type { Crc32 } from "./crc32.ts";
import type { DataTree } from "./data-tree.ts";
import type { Released } from "./entry-memory.ts";
import type { Hints } from "./hints.ts";
import { NONE } from "./node-store.ts";
import { type Prepared, TxnDraft } from "./txn-draft.ts";
import { WriteJudge } from "./write-judge.ts";
import { isSingleWrite, readMultiOps, readWriteOp, type WriteOp, type WriteRequest } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";

export interface PrepareOptions {
  tree: DataTree;
  auth: AuthRegistry;
  rules: WriteRules;
  /** The zxid of the next transaction: one more than the last. */
  nextZxid: () => Zxid;
  /**
   * The text of the configuration that a reconfig leads to, whose version is `zxid`, or the ErrorCode with which it is
   * refused. Without this every reconfig is RECONFIGDISABLED.
   */
  reconfig?: ((request: WriteRequest, zxid: Zxid) => Uint8Array | number) | undefined;
  crc32?: Crc32 | undefined;
  /** Entries up to this zxid are looked at by nobody any more. Without this they are kept for as long as somebody does. */
  released?: Released | undefined;
}

export class Prepare {
  readonly #tree: DataTree;
  readonly #rules: WriteRules;
  readonly #nextZxid: () => Zxid;
  readonly #reconfig: PrepareOptions["reconfig"];
  readonly #records: ChangeRecords;
  readonly #judge: WriteJudge;
  readonly #draft: TxnDraft;

  constructor(options: PrepareOptions) {
    const { tree, auth, rules } = options;
    this.#tree = tree;
    this.#rules = rules;
    this.#nextZxid = options.nextZxid;
    this.#reconfig = options.reconfig;
    this.#draft = new TxnDraft(options.released);
    this.#records = new ChangeRecords({ tree, crc32: options.crc32 });
    this.#judge = new WriteJudge({ tree, records: this.#records, auth, rules });
  }

  /** Number of nodes with changes that are decided but not applied. */
  get outstandingChanges(): number {
    return this.#records.size;
  }

  /**
   * The request's transaction, or undefined if its record cannot be decoded: MARSHALLINGERROR, without a zxid.
   * @param timeMs milliseconds since 1970: the time of all that it creates or changes
   */
  prepare(request: WriteRequest, timeMs: number): Prepared | undefined {
    const { sessionId: clientId, cxid, type } = request;
    const requestBytes = request.reader.remaining;
    const op = isSingleWrite(type) ? decodable(request) : null;
    if (op === undefined || (type === OpCode.reconfig && !isReconfig(request.reader))) return undefined;
    const header: TxnHeader = { clientId, cxid, zxid: this.#nextZxid(), time: timeMs, type };
    this.#records.refresh();
    this.#draft.begin(header, requestBytes);
    const body = op === null ? this.#decide(request) : this.#judge.perform(op, request, this.#draft);
    if (typeof body === "number") return this.#draft.refused(body);
    return this.#draft.finished(body, this.#tree.digestEnabled ? this.#records.digest : null, multiError(body));
  }

  /**
   * The error transaction of a request that cannot even be decoded but was forwarded by another server, which waits for
   * a transaction to answer it by.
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
    this.#judge.pendingRoles.applied(zxid);
  }

  #decide(request: WriteRequest): TxnBody | number {
    try {
      switch (request.type) {
        case OpCode.multi:
          return this.#multi(readMultiOps(request.reader), request);
        case OpCode.createSession:
          return this.#draft.write({ type: OpCode.createSession, timeOut: request.reader.int() });
        case OpCode.closeSession:
          return this.#closeSession(this.#draft.header);
        case OpCode.reconfig:
          return this.#decideReconfig(request);
      }
    } catch (error) {
      if (error instanceof ProtocolError) return ErrorCode.MARSHALLINGERROR;
      throw error;
    }
    broken(`only writes are prepared, not ${opName(request.type)}`);
  }

  /**
   * All or nothing: the parts see each other's changes, and the first that is refused takes all of them back. What is
   * nonsense in one part is nonsense as a whole.
   */
  #multi(ops: readonly WriteOp[], request: WriteRequest): TxnBody | number {
    const draft = this.#draft;
    const { writer } = draft;
    const bodyStart = writer.length;
    const txns: TxnBody[] = [];
    const parts: (Hints | undefined)[] = [];
    this.#records.begin();
    writer.int(ops.length);
    for (const op of ops) {
      writer.int(op.type);
      const sizeAt = writer.claim(4);
      draft.hints = undefined;
      const body = this.#judge.perform(op, request, draft);
      if (typeof body === "number") {
        this.#records.rollback(draft.header.zxid);
        this.#judge.pendingRoles.rollback(draft.header.zxid);
        writer.truncate(bodyStart);
        if (body === ErrorCode.MARSHALLINGERROR) return body;
        draft.hints = undefined;
        return draft.write({ type: OpCode.multi, txns: failedParts(ops.length, txns.length, body) });
      }
      writer.setSize(sizeAt);
      txns.push(body);
      parts.push(draft.hints);
    }
    this.#records.commit();
    draft.hints = { node: NONE, removals: 0, prefixCrc: 0, digest: 0, parentDigest: 0, parts };
    return { type: OpCode.multi, txns };
  }

  /** No check of the session: its expiry and its last request both end here, and a second one finds nothing to do. */
  #closeSession(header: TxnHeader): TxnBody {
    const paths2Delete = this.#records.endSession(header.clientId, header.zxid);
    return this.#draft.write({ type: OpCode.closeSession, paths2Delete });
  }

  #decideReconfig(request: WriteRequest): TxnBody | number {
    if (this.#reconfig === undefined) return ErrorCode.RECONFIGDISABLED;
    const refused = this.#rules.checkSession(request, false);
    if (refused !== ErrorCode.OK) return refused;
    const config = this.#reconfig(request, this.#draft.header.zxid);
    if (typeof config === "number") return config;
    const node = this.#records.find(CONFIG_PATH);
    if (node === undefined) return ErrorCode.NONODE;
    if (!this.#judge.may(node, Perms.WRITE, request)) return ErrorCode.NOAUTH;
    return this.#judge.writeData(OpCode.reconfig, node, { data: config, version: -1 }, this.#draft);
  }
}

function decodable({ type, reader }: WriteRequest): WriteOp | undefined {
  try {
    return readWriteOp(type, reader);
  } catch (error) {
    if (error instanceof ProtocolError) return undefined;
    throw error;
  }
}

/** Whether this is a record of that type; the reader stays where it is. */
function isReconfig(reader: Reader): boolean {
  const at = reader.offset;
  try {
    ReconfigRequest.read(reader);
    return true;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  } finally {
    reader.offset = at;
  }
}

/** What a failed multi says: nothing wrong before the part that failed, nothing tried after it. */
function failedParts(count: number, failedAt: number, err: number): TxnBody[] {
  return Array.from({ length: count }, (_, i): TxnBody => {
    if (i === failedAt) return { type: OpCode.error, err };
    return { type: OpCode.error, err: i < failedAt ? ErrorCode.OK : ErrorCode.RUNTIMEINCONSISTENCY };
  });
}

function multiError(body: TxnBody): number {
  if (body.type !== OpCode.multi) return ErrorCode.OK;
  for (const part of body.txns) if (part.type === OpCode.error && part.err !== ErrorCode.OK) return part.err;
  return ErrorCode.OK;
}
