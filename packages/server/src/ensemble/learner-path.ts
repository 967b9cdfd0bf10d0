/**
 * The path of a write on a follower or an observer: forwarded to the leader under a cxid that is this server's alone
 * (`ForwardedCxids`), and answered when the transaction with that cxid is committed here. All other transactions are
 * applied and answered to nobody. @see FollowerRequestProcessor, CommitProcessor
 */
import { internalSizes } from "@vivarium/core/base";
import { encode, type Reader, Writer } from "@vivarium/core/jute";
import { ErrorCode, ForwardedRequestHeader, type Id, OpCode, type Txn, type TxnHeader } from "@vivarium/core/protocol";
import type { ClientConnection, OwnedWrite, PendingRequest, WriteHost, WritePath } from "../service/index.ts";
import { replyToWrite } from "../service/index.ts";
import type { TxnResult } from "../tree/index.ts";
import type { ForwardedCxids } from "./forwarded-cxids.ts";

/** How a learner speaks to its leader. */
export interface Forwarding {
  /** Whether what it is given is on its way when the call returns, so that its memory is free again. */
  readonly takesAtOnce: boolean;
  request(data: Uint8Array, authinfo: readonly Id[]): void;
  /** `done`: what the leader had committed when it was asked is committed here. */
  sync(data: Uint8Array, authinfo: readonly Id[], done: () => void): void;
}

/** A request on its way. */
interface Waiting {
  readonly sessionId: bigint;
  readonly type: number;
  readonly connection: ClientConnection | null;
  readonly request: PendingRequest | null;
}

/** Session, cxid and type. */
const FORWARDED_HEADER_BYTES = 16;

export class LearnerPath implements WritePath {
  readonly #server: WriteHost;
  readonly #forwarding: Forwarding;
  readonly #cxids: ForwardedCxids;
  readonly #waiting = new Map<number, Waiting>();
  #requests = new Writer(internalSizes.forwardChunkBytes);

  constructor(server: WriteHost, forwarding: Forwarding, cxids: ForwardedCxids) {
    this.#server = server;
    this.#forwarding = forwarding;
    this.#cxids = cxids;
  }

  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    const { sessionId, type, reader } = write;
    const cxid = this.#cxids.next();
    this.#waiting.set(cxid, { sessionId, type, connection, request });
    this.#forwarding.request(this.#forwardedRequest({ sessionId, cxid, type }, reader), write.authInfo);
  }

  /** Cut from memory that requests share: all of it is free again when the machine has taken them. */
  #forwardedRequest(header: ForwardedRequestHeader, record: Reader): Uint8Array {
    const size = FORWARDED_HEADER_BYTES + record.remaining;
    if (this.#forwarding.takesAtOnce) this.#requests.reset();
    if (this.#requests.bytes.length - this.#requests.length < size) {
      this.#requests = new Writer(Math.max(size, internalSizes.forwardChunkBytes));
    }
    const writer = this.#requests;
    const start = writer.length;
    ForwardedRequestHeader.write(writer, header);
    writer.raw(record.bytes.subarray(record.offset, record.end));
    return writer.bytes.subarray(start, writer.length);
  }

  sync(connection: ClientConnection, request: PendingRequest): boolean {
    const header = { sessionId: connection.sessionId, cxid: request.xid, type: OpCode.sync };
    this.#forwarding.sync(encode(ForwardedRequestHeader, header), connection.authInfo, () => {
      if (connection.state === "open") this.#server.dispatcher.synced(connection, request);
      this.#server.endOfTurn();
    });
    return true;
  }

  catchUp(done: () => void): void {
    // A leader answers a sync whether or not it knows the session.
    this.#forwarding.sync(encode(ForwardedRequestHeader, { sessionId: 0n, cxid: 0, type: OpCode.sync }), [], done);
  }

  /** A transaction is committed: apply it, and answer whoever of our clients has asked for it. */
  committed(txn: Txn): void {
    const { header } = txn;
    const result = this.#server.tree.apply(txn);
    const waiting = this.#waitingFor(header);
    this.#server.applied(txn, waiting?.connection ?? null);
    if (waiting === undefined) return;
    this.#closeIfPassedOver(waiting);
    this.#waiting.delete(header.cxid);
    const isLocal = waiting.connection?.session?.isLocal === true;
    replyToWrite(this.#server, waiting, { zxid: header.zxid, result: isLocal ? toLocalSession(result) : result });
  }

  /**
   * A leader decides a session's requests in their order. If it has left some out, those will never be answered, and their
   * client has to learn so: the connection ends.
   */
  #closeIfPassedOver(committed: Waiting): void {
    const { connection, request } = committed;
    if (connection === null || request === null || connection.intake.pending.peek() === request) return;
    // One that is closed already has nothing pending, and comes here whether or not anything was left out.
    connection.close("the leader has left out one of its requests");
    const { heavyWrites, throttle } = this.#server.dispatcher;
    for (const [cxid, earlier] of this.#waiting) {
      if (earlier === committed) return;
      if (earlier.connection !== connection || earlier.request === null) continue;
      this.#waiting.delete(cxid);
      heavyWrites.release(earlier.request);
      throttle.orphanEnded();
    }
  }

  /** A client that calls itself by one of our numbers, on another server, answers for nobody but its own session. */
  #waitingFor({ cxid, clientId, type }: TxnHeader): Waiting | undefined {
    const waiting = this.#waiting.get(cxid);
    if (waiting === undefined || waiting.sessionId !== clientId) return undefined;
    if (type !== waiting.type && type !== OpCode.error) return undefined;
    return waiting;
  }
}

/**
 * A leader knows nothing of this session, and takes it for expired when it asks for an ephemeral node; its client would
 * believe that.
 */
function toLocalSession(result: TxnResult): TxnResult {
  const { results } = result;
  const err = result.err === ErrorCode.SESSIONEXPIRED ? ErrorCode.EPHEMERALONLOCALSESSION : result.err;
  return { ...result, err, ...(results === undefined ? {} : { results: results.map(toLocalSession) }) };
}
