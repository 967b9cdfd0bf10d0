import { invariant } from "@vivarium/core/base";
import { copyOf, Reader } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, isStreamMarker, MARKER_CXID, StreamMarker, type Zxid } from "@vivarium/core/protocol";
import type { Prepared, WriteRequest } from "../tree/index.ts";
import { StreamFence } from "./stream-fence.ts";
import type { OwnedWrite } from "./write-streams.ts";

/** The write path of a leader, `LeaderPath`. This module passes connections and requests on without looking at them. */
interface ProposingPath<Connection, Request> {
  readonly proposedZxid: Zxid;
  submit(write: OwnedWrite, connection: Connection | null, request: Request | null): number;
  prepareError(write: WriteRequest, err: number): Prepared;
  propose(prepared: Prepared, connection: Connection | null, request: Request | null): void;
  sync(connection: Connection, request: Request): boolean;
  catchUp(done: () => void): void;
}

export interface FencedPathOptions {
  /** The global sessions. `check` returns OK if the session exists and may write through this owner. */
  readonly sessions: { check(sessionId: bigint, owner: object | null): number };
  readonly stats: { writesFenced: number };
}

/**
 * Wraps the write path of a leader or standalone server, and applies the rules of write streams exactly once per write.
 *
 *   openStream                       ─► an OPEN marker
 *   a write that the fence refuses   ─► an error transaction
 *   everything else                  ─► a CONTINUE or END marker if one is due, then the wrapped path
 *
 * @see docs/internals/write-resolution.md
 */
export class FencedPath<Connection, Request> {
  readonly #path: ProposingPath<Connection, Request>;
  readonly #options: FencedPathOptions;
  readonly #fence: StreamFence;

  constructor(path: ProposingPath<Connection, Request>, options: FencedPathOptions) {
    this.#path = path;
    this.#options = options;
    this.#fence = new StreamFence((sessionId, owner) => options.sessions.check(sessionId, owner));
  }

  submit(submitted: OwnedWrite, connection: Connection | null, request: Request | null): void {
    if (submitted.type === ExtendedOp.openStream) return this.#openStream(submitted, connection, request);
    const write = this.#passFence(submitted, connection, request);
    if (write === null) return;
    const err = this.#path.submit(write, connection, request);
    invariant(!isStreamMarker(err), "no write fails with the error code of a marker");
  }

  /** Refuses a write with an error transaction. That is the only way to answer a server that has forwarded the write. */
  refuse(write: OwnedWrite, err: number): void {
    if (this.#passFence(write, null, null) === null) return;
    this.#path.propose(this.#path.prepareError(write, err), null, null);
  }

  sync(connection: Connection, request: Request): boolean {
    return this.#path.sync(connection, request);
  }

  catchUp(done: () => void): void {
    this.#path.catchUp(done);
  }

  /** Called when a learner starts serving, so that it is told of the existing write streams. */
  learnerJoined(): void {
    this.#fence.learnerJoined();
  }

  /** Logs the OPEN marker that starts a write stream and fences the session's previous one. */
  #openStream(write: OwnedWrite, connection: Connection | null, request: Request | null): void {
    const err = this.#options.sessions.check(write.sessionId, write.owner);
    const prepared = this.#path.prepareError(write, err === ErrorCode.OK ? StreamMarker.open : err);
    if (err === ErrorCode.OK) this.#fence.open(write.sessionId, prepared.txn.header.zxid);
    this.#path.propose(prepared, connection, request);
  }

  /** Returns the write to prepare, or null if an error transaction was proposed for it. */
  #passFence(submitted: OwnedWrite, connection: Connection | null, request: Request | null): OwnedWrite | null {
    const path = this.#path;
    const marker = this.#fence.markerBefore(submitted);
    // Proposing the marker can close the client's connection, which frees the buffer that holds the record.
    const write = marker === undefined ? submitted : withCopiedRecord(submitted);
    if (marker !== undefined) path.propose(path.prepareError({ ...write, cxid: MARKER_CXID }, marker), null, null);
    if (write.stream === null) return write;
    const err = this.#fence.admit(write, path.proposedZxid + 1);
    if (err === ErrorCode.OK) return write;
    this.#options.stats.writesFenced++;
    path.propose(path.prepareError({ ...write, cxid: write.stream.refusalCxid }, err), connection, request);
    return null;
  }
}

function withCopiedRecord(write: OwnedWrite): OwnedWrite {
  const { bytes, offset, end } = write.reader;
  return { ...write, reader: new Reader(copyOf(bytes, offset, end)) };
}
