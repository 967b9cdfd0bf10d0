import type { TurnClock } from "@vivarium/core/runtime";
import type { Scheduler, Task } from "../scheduler/index.ts";
import type { SendBuffer } from "./send-buffer.ts";

/** The number of connections flushed between checks of the time budget. */
const FLUSH_BATCH_SIZE = 16;
/** The longest that replies wait to be batched with those of other sockets read in the same turn. */
const MAX_BATCH_DELAY_MS = 2;

/**
 * The connections that have output to send. All replies produced in one event-loop turn are flushed at its end, with
 * one write per connection. If thousands of connections have output, they are flushed in FIFO order over several turns.
 */
export class OutputQueue {
  readonly #turn: TurnClock;
  readonly #scheduler: Scheduler;
  readonly #flushTask: Task;
  readonly #waiting: SendBuffer[] = [];
  #isDue = false;
  /** True while there is output that an earlier flush had no time for. */
  #isBehind = false;
  /** When the oldest unflushed reply was produced. */
  #gatheredMs = 0;

  constructor({ turn, scheduler }: { turn: TurnClock; scheduler: Scheduler }) {
    this.#turn = turn;
    this.#scheduler = scheduler;
    this.#flushTask = scheduler.task(() => {
      this.#isDue = false;
      this.#isBehind = false;
      this.flush();
      return false;
    });
  }

  push(sendBuffer: SendBuffer): void {
    this.#waiting.push(sendBuffer);
  }

  /**
   * Called after a connection's input is processed. Flushes at the end of the turn, or now if the turn has been long.
   */
  gather(sendBuffer: SendBuffer, nowMs: number): void {
    // An active client should not wait behind the backlog of thousands of other connections.
    if (this.#isBehind) sendBuffer.flush();
    if (!this.#isDue) this.#gatheredMs = nowMs;
    if (nowMs - this.#gatheredMs > MAX_BATCH_DELAY_MS) this.flush();
    else if (this.#waiting.length > 0) this.#flushSoon();
    else if (!this.#isDue) this.#turn.endTurn();
  }

  /** Flushes as many connections as this turn's time budget allows. */
  flush(): void {
    if (!this.#isBehind) this.#send();
    this.#turn.endTurn();
  }

  #send(): void {
    const waiting = this.#waiting;
    let sent = 0;
    do {
      for (const end = Math.min(sent + FLUSH_BATCH_SIZE, waiting.length); sent < end; sent++) waiting[sent]?.flush();
    } while (sent < waiting.length && !this.#scheduler.isExhausted());
    this.#isBehind = sent < waiting.length;
    if (this.#isBehind) {
      waiting.splice(0, sent);
      this.#flushSoon();
    } else {
      waiting.length = 0;
    }
  }

  #flushSoon(): void {
    this.#isDue = true;
    this.#flushTask.schedule();
  }
}
