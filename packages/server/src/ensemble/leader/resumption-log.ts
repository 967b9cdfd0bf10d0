import { Fifo, unreachable } from "@vivarium/core/base";
import { ErrorCode, OpCode, RESUMPTION_CXID, type Zxid } from "@vivarium/core/protocol";
import { internalWrite, type LeaderPath } from "../../requests/index.ts";

const EMPTY = new Uint8Array(0);

export interface ResumptionLogOptions {
  readonly path: Pick<LeaderPath, "prepareError" | "propose" | "proposedZxid">;
  /** False with `connectionHoldMs=0`. */
  readonly isLogged: boolean;
  /** The last proposal that a follower may have committed early and that the leader has not applied, or -1. */
  lastEarlyCommit(): Zxid;
  /** Gives a session its whole timeout from now on. */
  keepAlive(sessionId: bigint): void;
  /** Whether the session exists and is not closing. */
  isLive(sessionId: bigint): boolean;
  /** Starts a PING round. `quorumChecked` is called once for each call, in the same order. */
  checkQuorum(): void;
}

/** @param zxid the transaction that the client's reads must follow, or -1 */
type Answer = (zxid: Zxid) => void;

interface Resumption {
  /** Undefined if the session is unknown. */
  readonly sessionId?: bigint;
  /** The record, or -1. */
  readonly recordZxid: Zxid;
  /** The transaction that must be applied before a late answer, or -1. */
  readonly awaitedZxid: Zxid;
  /** Null once it has been called. */
  answer: Answer | null;
}

/**
 * Logs each resumption of a session as a transaction that changes nothing. From this record, every member learns that the
 * session's older connection must not continue under a later leader. See docs/internals/held-connections.md.
 *
 *   early answer:  a quorum has answered a PING. The client's server delays reads until it has applied the record.
 *   late answer:   the leader has applied the record.
 *
 * Even if nothing is logged, the client's reads must follow the proposals that it may have seen on a follower that
 * committed them early.
 */
export class ResumptionLog {
  readonly #options: ResumptionLogOptions;
  /** The resumptions whose `awaitedZxid` is not applied, in the order of their requests. */
  readonly #waiting = new Fifo<Resumption>();
  /** Those that wait for a quorum check, each with the last proposal at the time of its request. */
  readonly #unchecked = new Fifo<{ resumption: Resumption; sessionId: bigint; proposedZxid: Zxid }>();

  constructor(options: ResumptionLogOptions) {
    this.#options = options;
  }

  /** Proposes the record, and calls `answer` once. It does so early only if the session is live at that time. */
  log(sessionId: bigint, { acceptsEarlyReply }: { acceptsEarlyReply: boolean }, answer: Answer): void {
    const { path, isLogged, lastEarlyCommit, checkQuorum } = this.#options;
    const write = { ...internalWrite(sessionId, OpCode.error, EMPTY), cxid: RESUMPTION_CXID };
    const record = isLogged ? path.prepareError(write, ErrorCode.SESSIONMOVED) : null;
    const recordZxid = record?.txn.header.zxid ?? -1;
    const resumption = { sessionId, recordZxid, awaitedZxid: isLogged ? recordZxid : lastEarlyCommit(), answer };
    this.#enqueue(resumption);
    if (record !== null) path.propose(record, null, null);
    if (!acceptsEarlyReply || resumption.awaitedZxid === -1) return;
    this.#unchecked.push({ resumption, sessionId, proposedZxid: path.proposedZxid });
    checkQuorum();
  }

  /** Calls `answer` after all earlier ones. An Apache observer master needs its replies in the order of its requests. */
  inOrder(answer: Answer): void {
    this.#enqueue({ recordZxid: -1, awaitedZxid: -1, answer });
  }

  #enqueue(resumption: Resumption): void {
    if (resumption.awaitedZxid === -1 && this.#waiting.length === 0) answerOnce(resumption, -1);
    else this.#waiting.push(resumption);
  }

  quorumChecked(): void {
    const { resumption, sessionId, proposedZxid } =
      this.#unchecked.shift() ?? unreachable("a check has been requested");
    // "Expired" waits for the commit of the record. The closeSession can be lost, and the old connection must not continue then.
    if (this.#options.isLive(sessionId)) answerOnce(resumption, proposedZxid);
  }

  /** Keeps the sessions from expiring whose clients cannot ping, or whose pings may wait behind their reads. */
  keepWaitingAlive(): void {
    for (const { sessionId } of this.#waiting.toArray())
      if (sessionId !== undefined) this.#options.keepAlive(sessionId);
  }

  /** Called when the tree has applied all transactions up to `zxid`. */
  applied(zxid: Zxid): void {
    for (let next = this.#waiting.peek(); next !== undefined && next.awaitedZxid <= zxid; next = this.#waiting.peek()) {
      this.#waiting.shift();
      // A client counts its timeout from the ConnectResponse, which may only follow now.
      if (next.sessionId !== undefined) this.#options.keepAlive(next.sessionId);
      answerOnce(next, next.recordZxid);
    }
  }
}

function answerOnce(resumption: Resumption, zxid: Zxid): void {
  const { answer } = resumption;
  resumption.answer = null;
  answer?.(zxid);
}
