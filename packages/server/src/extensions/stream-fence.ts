import { ErrorCode, OpCode, StreamBoundary, type Zxid, zxidEpoch } from "@vivarium/core/protocol";

/** The place of a write in its stream. */
export interface StreamPosition {
  readonly streamId: Zxid;
  /** The number of earlier writes of the stream. */
  readonly sequence: number;
  /** The cxid of the error transaction if the fence refuses the write: the one by which the client's server knows it. */
  readonly refusalCxid: number;
}

/** The fields of a write that the fence examines. */
interface FencedWrite {
  readonly sessionId: bigint;
  readonly type: number;
  readonly owner: object | null;
  /** Null for a write of a connection without a stream, and for an internal write. */
  readonly stream: StreamPosition | null;
}

interface Stream {
  readonly id: Zxid;
  nextSequence: number;
  /** Set once a write was refused. A later write must not apply, because the client may resend the refused one. */
  isBroken: boolean;
  /** The value of `StreamFence.#joinCount` at the stream's last boundary. */
  joinCount: number;
}

/**
 * Decides, on the leader, which writes of a session may be logged. It keeps the current stream of each session for one
 * term. The caller logs the boundary that `boundaryBefore` returns, and then calls `admit`, once for each write.
 *
 * Invariant: from a stream's OPEN boundary to the session's next OPEN or END boundary, or to the end of the epoch, the
 * session's logged writes are a prefix of that stream. No write of the stream is logged later.
 *
 * @see docs/internals/write-resolution.md
 */
export class StreamFence {
  readonly #streams = new Map<bigint, Stream>();
  readonly #checkSession: (sessionId: bigint, owner: object | null) => number;
  #joinCount = 0;

  /** @param checkSession returns OK if the global session exists and may write through this owner */
  constructor(checkSession: (sessionId: bigint, owner: object | null) => number) {
    this.#checkSession = checkSession;
  }

  /** Makes `id`, the zxid of an OPEN boundary, the session's current stream. This fences the previous one. */
  open(sessionId: bigint, id: Zxid): void {
    this.#streams.set(sessionId, { id, nextSequence: 0, isBroken: false, joinCount: this.#joinCount });
  }

  /** Records that a learner has started serving. It may have missed the OPEN boundaries of the current streams. */
  learnerJoined(): void {
    this.#joinCount++;
  }

  /** Returns the boundary that must be logged directly before this write, if any, and assumes that it will be. */
  boundaryBefore({ sessionId, type, stream: position }: FencedWrite): StreamBoundary | undefined {
    const stream = this.#streams.size === 0 ? undefined : this.#streams.get(sessionId);
    if (stream === undefined || type === OpCode.createSession) return undefined;
    if (position === null) {
      this.#streams.delete(sessionId);
      return type === OpCode.closeSession ? undefined : StreamBoundary.end;
    }
    if (stream.joinCount === this.#joinCount) return undefined;
    stream.joinCount = this.#joinCount;
    return StreamBoundary.continue;
  }

  /**
   * Returns OK if the write may be logged, otherwise SESSIONEXPIRED or SESSIONMOVED.
   * @param zxid the zxid that the write would get
   */
  admit({ sessionId, owner, stream: position }: FencedWrite, zxid: Zxid): number {
    if (position === null) return ErrorCode.OK;
    const sessionError = this.#checkSession(sessionId, owner);
    const refusal = sessionError === ErrorCode.OK ? ErrorCode.SESSIONMOVED : sessionError;
    const stream = this.#streams.get(sessionId);
    if (stream === undefined) return refusal;
    if (stream.id !== position.streamId) return refusal;
    if (sessionError !== ErrorCode.OK) stream.isBroken = true;
    if (position.sequence !== stream.nextSequence) stream.isBroken = true;
    // The counter of a standalone server can overflow into the epoch, where the histories end the stream.
    if (zxidEpoch(zxid) !== zxidEpoch(stream.id)) stream.isBroken = true;
    if (stream.isBroken) return refusal;
    stream.nextSequence++;
    return ErrorCode.OK;
  }
}
