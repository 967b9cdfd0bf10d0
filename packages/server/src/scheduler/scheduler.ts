import { Fifo } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";

/** Milliseconds per event-loop turn for newly arrived work. */
const NEW_WORK_MS = 4;
/** Milliseconds per turn for all deferred work together. */
const DEFERRED_WORK_MS = 6;
/** Work that an earlier turn has left unfinished gets as much time as it has waited, up to this limit. */
const MAX_DEFERRED_WORK_MS = 25;
/** After this many milliseconds of work, a callback is scheduled to detect the end of the turn. */
const TURN_TRACKING_THRESHOLD_MS = 1;

/** One kind of deferred work. Its owner keeps the work itself, usually in a queue. See {@link Scheduler.task}. */
export interface Task {
  /** Runs the task after the next poll for I/O. Has no effect if the task is already waiting to run. */
  schedule(): void;
}

/**
 * Limits the time that one event-loop turn spends on work, so that timers, peers and other clients are not starved.
 *
 *   new work:        begin ─► work until isExhausted ─► end         what does not fit is left to a task
 *   deferred work:   task.schedule ─► ... ─► step, step, ...        the waiting tasks share the time equally
 *
 * Every waiting task gets its share of each turn, even if a task before it has overrun. Time that a task does not use
 * goes to the tasks after it. A backlog gets up to half of a long turn, because it includes the commits and replies that
 * all clients wait for. With a fixed share, sockets and handshakes would crowd them out until those clients time out.
 *
 * Node.js does not signal the end of a turn. Once a turn has done significant work, a deferred callback marks its end.
 * Until then all elapsed time counts, including socket reads. Quiet turns schedule nothing.
 *
 * @example
 * const task = scheduler.task(() => {
 *   queue.shift()?.run();
 *   return queue.length > 0;
 * });
 * queue.push(job);
 * task.schedule();
 */
export class Scheduler {
  readonly #clock: Pick<Clock, "defer" | "monotonicMs">;
  readonly #waiting = new Fifo<() => void>();
  readonly #jobs = new Fifo<() => boolean>();
  readonly #jobTask = this.task(() => {
    const step = this.#jobs.shift();
    if (step?.()) this.#jobs.push(step);
    return this.#jobs.length > 0;
  });
  #startMs = 0;
  #deadlineMs = 0;
  /** When the time for all tasks of this turn ends. With an integer initial value, V8 allocates a number per turn. */
  #tasksEndMs = Number.NEGATIVE_INFINITY;
  /** When the last turn ended with tasks that are still waiting. Infinite if it did not. */
  #backlogSinceMs = Number.POSITIVE_INFINITY;
  /** The time that new work has used since the last detected end of a turn. */
  #usedMs = 0;
  /** True in a busy turn and while tasks run. `begin` and `end` then leave the deadline as it is. */
  #isDeadlineFixed = false;
  #isEndAwaited = false;

  constructor(clock: Pick<Clock, "defer" | "monotonicMs">) {
    this.#clock = clock;
  }

  /**
   * Creates a task.
   *
   * @param step does a small part of the work, and returns whether more remains. It is called until it returns false,
   *   over as many turns as that takes. A step that can be long checks `isExhausted` itself.
   * @param afterSteps called after the task's last step of each turn, for example to flush its output
   */
  task(step: () => boolean, afterSteps?: () => void): Task {
    let isWaiting = false;
    const schedule = (): void => {
      if (isWaiting) return;
      isWaiting = true;
      this.#waiting.push(run);
      this.#awaitEndOfTurn();
    };
    const run = (): void => {
      isWaiting = false;
      let hasMore = step();
      while (hasMore && !this.isExhausted()) hasMore = step();
      if (hasMore) schedule();
      afterSteps?.();
    };
    return { schedule };
  }

  /**
   * Calls `step` in later turns until it returns false. All jobs take turns within one task, so clients that start many
   * of them do not reduce the share of the other tasks.
   */
  addJob(step: () => boolean): void {
    this.#jobs.push(step);
    this.#jobTask.schedule();
  }

  /** Starts newly arrived work. Returns false if this turn has no time left for it. */
  begin(nowMs: number): boolean {
    this.#startMs = nowMs;
    if (!this.#isDeadlineFixed) this.#deadlineMs = nowMs + NEW_WORK_MS - this.#usedMs;
    return nowMs < this.#deadlineMs;
  }

  /** Whether the current work, new or deferred, has used up its time. */
  isExhausted(): boolean {
    return this.#clock.monotonicMs() >= this.#deadlineMs;
  }

  /** Ends the work started by `begin`. */
  end(): void {
    if (this.#isDeadlineFixed) return;
    const nowMs = this.#clock.monotonicMs();
    this.#usedMs += nowMs - this.#startMs;
    if (this.#usedMs < TURN_TRACKING_THRESHOLD_MS) return;
    this.#isDeadlineFixed = true;
    this.#deadlineMs = nowMs + NEW_WORK_MS - this.#usedMs;
    this.#awaitEndOfTurn();
  }

  #awaitEndOfTurn(): void {
    if (this.#isEndAwaited) return;
    this.#isEndAwaited = true;
    this.#clock.defer(this.#endTurn);
  }

  /** Runs the waiting tasks. Tasks that are scheduled meanwhile run in the next turn. */
  readonly #endTurn = (): void => {
    this.#isEndAwaited = false;
    this.#isDeadlineFixed = true;
    const count = this.#waiting.length;
    for (let index = 0; index < count; index++) {
      const nowMs = this.#clock.monotonicMs();
      if (index === 0) {
        const waitedMs = Math.min(nowMs - this.#backlogSinceMs, MAX_DEFERRED_WORK_MS);
        this.#tasksEndMs = nowMs + Math.max(DEFERRED_WORK_MS, waitedMs);
      }
      this.#deadlineMs = nowMs + Math.max(DEFERRED_WORK_MS / count, (this.#tasksEndMs - nowMs) / (count - index));
      this.#waiting.shift()?.();
    }
    this.#backlogSinceMs = this.#waiting.length > 0 ? this.#clock.monotonicMs() : Number.POSITIVE_INFINITY;
    this.#isDeadlineFixed = false;
    this.#usedMs = 0;
  };
}
