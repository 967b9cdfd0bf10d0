import { internalSizes } from "@vivarium/core/base";
import { type CopyingWriter, encode, Writer } from "@vivarium/core/jute";
import {
  encodeSessionTouches,
  ForwardedRequestHeader,
  type Id,
  OpCode,
  type SessionTouch,
  type Txn,
  type TxnHeader,
  txnTypeOf,
  type Zxid,
} from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../../connections/index.ts";
import { ForwardedStreams, forwardedSize, writeForwardedHeader } from "../../extensions/index.ts";
import type { OwnedWrite, Requester, WriteHost, WritePath } from "../../requests/index.ts";
import type { ForwardedCxids } from "./forwarded-cxids.ts";

/** Sends a learner's requests to the leader. */
export interface Forwarding {
  /** Whether `request` consumes its data before it returns, so that the caller can reuse the buffer. */
  readonly consumesImmediately: boolean;
  /** @param zxid the zxid of the REQUEST packet; default -1 */
  request(data: Uint8Array, authinfo: readonly Id[], zxid?: Zxid): void;
  /**
   * Forwards a sync. Calls `done` once this learner has committed everything that the leader had committed when it
   * received the sync. Those transactions may not be applied yet. On an observer master, no later commit precedes the call.
   */
  sync(data: Uint8Array, authinfo: readonly Id[], done: () => void): void;
}

/** A forwarded request whose transaction has not been applied yet. */
interface PendingForward extends Requester {
  readonly sessionId: bigint;
  /** The type of its transaction if it succeeds. */
  readonly type: number;
}

/** The fewest writes after which the map of pending requests is replaced. */
const MIN_WRITES_PER_MAP = 4096;

/**
 * The write path of a follower or observer. The learner forwards each write to the leader under a unique cxid (see
 * `ForwardedCxids`), and tells the committer which client waits for the transaction with that cxid. The writes of a
 * write stream are logged with their client's xid instead, which `ForwardedStreams` translates back.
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
    server.committer.findRequester = (txn) => this.#takeRequester(txn);
  }

  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    const { sessionId, type } = write;
    const cxid = this.#cxids.next();
    this.#renewMapIfDue();
    this.#waiting.set(cxid, { sessionId, type: txnTypeOf(type), connection, request });
    this.#streams.forwarded(write, cxid);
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
    const record = write.reader;
    const size = forwardedSize(write);
    if (this.#forwarding.consumesImmediately) this.#requests.reset();
    if (this.#requests.bytes.length - this.#requests.length < size) {
      this.#requests = new Writer(Math.max(size, internalSizes.forwardChunkBytes));
    }
    const writer: CopyingWriter = this.#requests;
    const start = writer.length;
    writeForwardedHeader(writer, write, cxid);
    writer.raw(record.bytes.subarray(record.offset, record.end));
    return writer.bytes.subarray(start, writer.length);
  }

  sync(connection: ClientConnection, request: PendingRequest): boolean {
    const header = { sessionId: connection.sessionId, cxid: request.xid, type: OpCode.sync };
    this.#sync(encode(ForwardedRequestHeader, header), connection.authInfo, () => {
      this.#server.dispatcher.synced(connection, request);
      this.#server.endOfTurn();
    });
    return true;
  }

  /** @param touches sessions whose timeouts a leader with `Capability.heldConnections` restarts first */
  catchUp(done: () => void, touches: readonly SessionTouch[] = []): void {
    // The leader responds to a sync even if it does not know the session.
    const header = encode(ForwardedRequestHeader, { sessionId: 0n, cxid: 0, type: OpCode.sync });
    this.#sync(Buffer.concat([header, encodeSessionTouches(touches)]), [], done);
  }

  /** Forwards a sync, and calls `done` once the transactions that precede its answer are applied. */
  #sync(data: Uint8Array, authinfo: readonly Id[], done: () => void): void {
    this.#forwarding.sync(data, authinfo, () => this.#server.committer.whenApplied(done));
  }

  /** Removes and returns the forwarded request that a transaction answers, if it came from this server. */
  #takeRequester(txn: Txn): Requester | undefined {
    const { header } = txn;
    const forwardedCxid = this.#streams.committed(txn);
    const waiting = this.#waitingFor(header, forwardedCxid);
    if (waiting === undefined) return undefined;
    this.#closeIfSkipped(waiting);
    this.#waiting.delete(forwardedCxid);
    this.#streams.matched(txn);
    return waiting;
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
