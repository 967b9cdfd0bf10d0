import { internalSizes } from "@vivarium/core/base";
import { encode, Writer } from "@vivarium/core/jute";
import {
  ErrorCode,
  ExtendedOp,
  ForwardedRequestHeader,
  type Id,
  OpCode,
  STREAM_WRITE_HEADER_BYTES,
  StreamMarker,
  StreamWriteHeader,
  type Txn,
  type TxnHeader,
  txnTypeOf,
  type Zxid,
} from "@vivarium/core/protocol";
import { ForwardedStreams } from "../../extensions/index.ts";
import type { ClientConnection, OwnedWrite, PendingRequest, WriteHost, WritePath } from "../../service/index.ts";
import { replyToWrite } from "../../service/index.ts";
import type { TxnResult } from "../../tree/index.ts";
import type { ForwardedCxids } from "./forwarded-cxids.ts";

/** Sends a learner's requests to the leader. */
export interface Forwarding {
  /** Whether `request` consumes its data before it returns, so that the caller can reuse the buffer. */
  readonly consumesImmediately: boolean;
  /** @param zxid the zxid of the REQUEST packet; default -1 */
  request(data: Uint8Array, authinfo: readonly Id[], zxid?: Zxid): void;
  /**
   * Forwards a sync. Calls `done` once this learner has committed everything that the leader had committed when it
   * received the sync, and before the next commit.
   */
  sync(data: Uint8Array, authinfo: readonly Id[], done: () => void): void;
}

/** A forwarded request whose transaction has not been committed yet. */
interface PendingForward {
  readonly sessionId: bigint;
  /** The type of its transaction if it succeeds. */
  readonly type: number;
  readonly connection: ClientConnection | null;
  readonly request: PendingRequest | null;
}

/** The size of a forwarded request's header: session ID, cxid and request type. */
const FORWARDED_HEADER_BYTES = 16;
/** The fewest writes after which the map of pending requests is replaced. */
const MIN_WRITES_PER_MAP = 4096;

/**
 * The write path of a follower or observer. The learner forwards each write to the leader under a unique cxid (see
 * `ForwardedCxids`), and replies to the client when it commits the transaction with that cxid. It applies all other
 * transactions without a reply. The writes of a write stream are logged with their client's xid instead, which
 * `ForwardedStreams` translates back.
 *
 * @see Apache's FollowerRequestProcessor and CommitProcessor
 */
export class LearnerPath implements WritePath {
  readonly #server: WriteHost;
  readonly #forwarding: Forwarding;
  readonly #cxids: ForwardedCxids;
  #waiting = new Map<number, PendingForward>();
  #writesInMap = 0;
  readonly #streams = new ForwardedStreams();
  #requests = new Writer(internalSizes.forwardChunkBytes);

  constructor(server: WriteHost, forwarding: Forwarding, cxids: ForwardedCxids) {
    this.#server = server;
    this.#forwarding = forwarding;
    this.#cxids = cxids;
  }

  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    const { sessionId, type, stream } = write;
    const cxid = this.#cxids.next();
    this.#renewMapIfDue();
    this.#waiting.set(cxid, { sessionId, type: txnTypeOf(type), connection, request });
    if (stream !== null) this.#streams.forwarded(write, stream, cxid);
    this.#forwarding.request(this.#forwardedRequest(write, cxid), write.authInfo);
  }

  /**
   * V8 replaces a Map's table after a number of deletions, and each old table points to its successor. A long-lived Map
   * would thus keep its answered requests alive until a full garbage collection. A copy ends that chain.
   */
  #renewMapIfDue(): void {
    if (++this.#writesInMap < Math.max(MIN_WRITES_PER_MAP, 8 * this.#waiting.size)) return;
    this.#writesInMap = 0;
    this.#waiting = new Map(this.#waiting);
  }

  /**
   * Encodes a forwarded request into a shared buffer, which is reused once the state machine has consumed all earlier
   * requests.
   */
  #forwardedRequest(write: OwnedWrite, cxid: number): Uint8Array {
    const { sessionId, type, stream, reader: record } = write;
    const size = FORWARDED_HEADER_BYTES + (stream === null ? 0 : STREAM_WRITE_HEADER_BYTES) + record.remaining;
    if (this.#forwarding.consumesImmediately) this.#requests.reset();
    if (this.#requests.bytes.length - this.#requests.length < size) {
      this.#requests = new Writer(Math.max(size, internalSizes.forwardChunkBytes));
    }
    const writer = this.#requests;
    const start = writer.length;
    ForwardedRequestHeader.write(writer, { sessionId, cxid, type: stream === null ? type : ExtendedOp.streamWrite });
    if (stream !== null) {
      const { streamId, sequence } = stream;
      StreamWriteHeader.write(writer, { streamId, sequence, clientXid: write.cxid, type });
    }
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
    // The leader responds to a sync even if it does not know the session.
    this.#forwarding.sync(encode(ForwardedRequestHeader, { sessionId: 0n, cxid: 0, type: OpCode.sync }), [], done);
  }

  /** Applies a committed transaction, and replies to the client if the request came from this server. */
  committed(txn: Txn): void {
    const { tree, meter } = this.#server;
    meter.beginBatch(1);
    meter.beginApply();
    const result = tree.apply(txn);
    meter.endApply();
    this.#reply(txn, result);
    meter.endBatch();
  }

  #reply(txn: Txn, result: TxnResult): void {
    const { header } = txn;
    const forwardedCxid = this.#streams.committed(txn);
    const waiting = this.#waitingFor(header, forwardedCxid);
    this.#server.applied(txn, waiting?.connection ?? null);
    if (waiting === undefined) return;
    this.#closeIfSkipped(waiting);
    this.#waiting.delete(forwardedCxid);
    if (result.err === StreamMarker.open) this.#streams.opened(header.clientId, header.zxid);
    const isLocal = waiting.connection?.session?.isLocal === true;
    replyToWrite(this.#server, waiting, { zxid: header.zxid, result: isLocal ? toLocalSession(result) : result });
  }

  /**
   * Closes the client's connection if the leader has skipped any of its requests. The leader processes a session's
   * requests in order, so a skipped request will never get a reply.
   */
  #closeIfSkipped(committed: PendingForward): void {
    const { connection, request } = committed;
    if (connection === null || request === null || connection.receiveBuffer.pending.peek() === request) return;
    // A closed connection has no pending requests, so it reaches this point even if no request was skipped.
    connection.close("the leader skipped one of the client's requests");
    for (const [cxid, earlier] of this.#waiting) {
      if (earlier === committed) return;
      if (earlier.connection !== connection || earlier.request === null) continue;
      this.#waiting.delete(cxid);
      this.#server.dispatcher.admission.orphanEnded(earlier.request);
    }
  }

  /**
   * Finds the pending request for a transaction. The session and type must match too, because a client of another
   * server could send an xid that equals one of this server's cxids.
   */
  #waitingFor({ clientId, type }: TxnHeader, cxid: number): PendingForward | undefined {
    const waiting = this.#waiting.get(cxid);
    if (waiting === undefined || waiting.sessionId !== clientId) return undefined;
    if (type !== waiting.type && type !== OpCode.error) return undefined;
    return waiting;
  }
}

/**
 * Replaces SESSIONEXPIRED with EPHEMERALONLOCALSESSION. The leader does not know a local session, so it rejects its
 * ephemeral creates as expired, and the client would wrongly give up the session.
 */
function toLocalSession(result: TxnResult): TxnResult {
  const { results } = result;
  const err = result.err === ErrorCode.SESSIONEXPIRED ? ErrorCode.EPHEMERALONLOCALSESSION : result.err;
  return { ...result, err, ...(results === undefined ? {} : { results: results.map(toLocalSession) }) };
}
