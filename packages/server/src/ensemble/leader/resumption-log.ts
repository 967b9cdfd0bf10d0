import { Fifo } from "@vivarium/core/base";
import { ErrorCode, OpCode, RESUMPTION_CXID, type Zxid } from "@vivarium/core/protocol";
import { internalWrite, type LeaderPath } from "../../requests/index.ts";

const EMPTY = new Uint8Array(0);

/**
 * Logs each resumption of a session as a transaction that changes nothing. From it, every member learns that the session's
 * older connection must not continue under a later leader. See docs/internals/held-connections.md.
 */
export class ResumptionLog {
  readonly #path: Pick<LeaderPath, "prepareError" | "propose">;
  readonly #keepAlive: (sessionId: bigint) => void;
  /** The answers that wait for a transaction, in the order of their requests. */
  readonly #waiting = new Fifo<{ readonly sessionId?: bigint; readonly zxid: Zxid; answer(zxid: Zxid): void }>();

  /** @param keepAlive gives a session its whole timeout from now on */
  constructor(path: Pick<LeaderPath, "prepareError" | "propose">, keepAlive: (sessionId: bigint) => void) {
    this.#path = path;
    this.#keepAlive = keepAlive;
  }

  /** Proposes the record, and calls `answer` with its zxid once it is committed and applied. */
  log(sessionId: bigint, answer: (zxid: Zxid) => void): void {
    const write = { ...internalWrite(sessionId, OpCode.error, EMPTY), cxid: RESUMPTION_CXID };
    const prepared = this.#path.prepareError(write, ErrorCode.SESSIONMOVED);
    this.#waiting.push({ sessionId, zxid: prepared.txn.header.zxid, answer });
    this.#path.propose(prepared, null, null);
  }

  /** Calls `answer` after all earlier ones. An Apache observer master needs its replies in the order of its requests. */
  inOrder(answer: () => void): void {
    const last = this.#waiting.last();
    if (last === undefined) answer();
    else this.#waiting.push({ zxid: last.zxid, answer });
  }

  /** Keeps the sessions from expiring whose clients wait for an answer, because they cannot ping. */
  keepWaitingAlive(): void {
    for (const { sessionId } of this.#waiting.toArray()) if (sessionId !== undefined) this.#keepAlive(sessionId);
  }

  /** Called when the tree has applied all transactions up to `zxid`. */
  applied(zxid: Zxid): void {
    for (let next = this.#waiting.peek(); next !== undefined && next.zxid <= zxid; next = this.#waiting.peek()) {
      this.#waiting.shift();
      // A client counts its timeout from the ConnectResponse.
      if (next.sessionId !== undefined) this.#keepAlive(next.sessionId);
      next.answer(next.zxid);
    }
  }
}
