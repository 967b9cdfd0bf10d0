import { Fifo } from "@vivarium/core/base";
import { ErrorCode, OpCode, RESUMPTION_CXID, type Zxid } from "@vivarium/core/protocol";
import { internalWrite, type LeaderPath } from "../../requests/index.ts";

const EMPTY = new Uint8Array(0);

export interface ResumptionLogOptions {
  readonly path: Pick<LeaderPath, "prepareError" | "propose">;
  /** False with `connectionHoldMs=0`. */
  readonly isLogged: boolean;
  /** The last proposal that a follower may have committed early and that the leader has not applied, or -1. */
  lastEarlyCommit(): Zxid;
  /** Gives a session its whole timeout from now on. */
  keepAlive(sessionId: bigint): void;
}

interface WaitingAnswer {
  readonly sessionId?: bigint;
  /** The transaction that must be applied first, or -1. */
  readonly zxid: Zxid;
  answer(): void;
}

/**
 * Logs each resumption of a session as a transaction that changes nothing. From it, every member learns that the session's
 * older connection must not continue under a later leader. See docs/internals/held-connections.md.
 *
 * Even if nothing is logged, the answer waits for the proposals that the client may have seen on a follower that
 * committed them early.
 */
export class ResumptionLog {
  readonly #options: ResumptionLogOptions;
  /** In the order of their requests. */
  readonly #waiting = new Fifo<WaitingAnswer>();

  constructor(options: ResumptionLogOptions) {
    this.#options = options;
  }

  /** Proposes the record, and calls `answer` with its zxid once it is applied. If nothing is logged, that zxid is -1. */
  log(sessionId: bigint, answer: (zxid: Zxid) => void): void {
    const { path, isLogged } = this.#options;
    if (!isLogged) return this.#enqueue({ sessionId, zxid: this.#options.lastEarlyCommit(), answer: () => answer(-1) });
    const write = { ...internalWrite(sessionId, OpCode.error, EMPTY), cxid: RESUMPTION_CXID };
    const prepared = path.prepareError(write, ErrorCode.SESSIONMOVED);
    const { zxid } = prepared.txn.header;
    this.#enqueue({ sessionId, zxid, answer: () => answer(zxid) });
    path.propose(prepared, null, null);
  }

  /** Calls `answer` after all earlier ones. An Apache observer master needs its replies in the order of its requests. */
  inOrder(answer: () => void): void {
    this.#enqueue({ zxid: -1, answer });
  }

  #enqueue(waiting: WaitingAnswer): void {
    if (waiting.zxid === -1 && this.#waiting.length === 0) waiting.answer();
    else this.#waiting.push(waiting);
  }

  /** Keeps the sessions from expiring whose clients wait for an answer, because they cannot ping. */
  keepWaitingAlive(): void {
    for (const { sessionId } of this.#waiting.toArray())
      if (sessionId !== undefined) this.#options.keepAlive(sessionId);
  }

  /** Called when the tree has applied all transactions up to `zxid`. */
  applied(zxid: Zxid): void {
    for (let next = this.#waiting.peek(); next !== undefined && next.zxid <= zxid; next = this.#waiting.peek()) {
      this.#waiting.shift();
      // A client counts its timeout from the ConnectResponse.
      if (next.sessionId !== undefined) this.#options.keepAlive(next.sessionId);
      next.answer();
    }
  }
}
