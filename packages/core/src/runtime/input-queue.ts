import { RoundRobinQueue, unreachable } from "../base/index.ts";
import type { Clock } from "./clock.ts";
import type { NewestFirstQueue } from "./newest-first-queue.ts";
import { nextTurn } from "./system-timers.ts";

/** Milliseconds per event-loop turn for input that has just arrived, and as many again for input that has waited. */
const BUDGET_MS = 8;
/** After this much work on new input, a callback is scheduled to detect the end of the turn. Quiet turns schedule nothing. */
const TURN_TRACKING_THRESHOLD_MS = 1;
/** A step that takes more CPU time than this is followed by a rest. */
const LONG_STEP_MS = 40;
const MAX_REST_MS = 500;
/** How long all queues rest after a long step, so that a turn has at most one. */
const SHORT_REST_MS = 10;

/** A time during which the queues that share it run no step. */
export interface Rest {
  /** When it ends, in monotonic milliseconds. */
  untilMs: number;
}

/** For a queue whose steps can be long and cannot be split, such as the steps of TLS handshakes. */
export interface RestOptions {
  /** Lasts as long as the long step before it. The queues that share it spend at most half of the time in such steps. */
  readonly long: Rest;
  /** Lasts for the remainder of the turn. All queues of a thread share it. */
  readonly short: Rest;
  /** The CPU time that the process has used. A step is not long just because the process was paused or throttled. */
  cpuMs(): number;
}

/** Processes a bounded part of one connection's input. */
export type InputStep = () => void;

type WaitingSteps = RoundRobinQueue<InputStep> | NewestFirstQueue<InputStep>;

/**
 * Limits the time that one event-loop turn spends on the input of a port. Node.js reads up to 2 MiB from every socket
 * before it runs a timer, so without a limit, clients could delay a leader's heartbeats until it is replaced.
 *
 *   new input ─► runNow, while the turn has time ─► otherwise push ─► a later turn; the addresses take turns
 *
 * New input has its own budget, so a client that sends little does not wait behind those that send much.
 *
 * @example
 * if (!queue.runNow(step)) queue.push(address, step);
 */
export class InputQueue {
  readonly #clock: Pick<Clock, "defer" | "monotonicMs" | "setTimer">;
  readonly #rests: RestOptions | undefined;
  readonly #steps: WaitingSteps;
  /** The steps that go before all others. */
  readonly #firstSteps = new Set<InputStep>();
  #length = 0;
  /** The time that `runNow` has used since the last detected end of a turn. */
  #usedMs = 0;
  #stepStartCpuMs = 0;
  /** The queue that has caused a rest waits a little longer than the others that share it, so that those go first. */
  #restUntilMs = Number.NEGATIVE_INFINITY;
  #isScheduled = false;

  /** @param steps an empty queue, which decides the order of the waiting steps */
  constructor(
    clock: Pick<Clock, "defer" | "monotonicMs" | "setTimer">,
    rests?: RestOptions,
    steps: WaitingSteps = new RoundRobinQueue(),
  ) {
    this.#clock = clock;
    this.#steps = steps;
    this.#rests = rests;
  }

  get length(): number {
    return this.#length;
  }

  /** Runs the step if this turn has time left for new input. Returns whether it did. */
  runNow(step: InputStep): boolean {
    if (this.#usedMs >= BUDGET_MS) return false;
    const startMs = this.#clock.monotonicMs();
    if (this.#restMs(startMs) > 0) return false;
    this.#run(step);
    const wasTracked = this.#usedMs >= TURN_TRACKING_THRESHOLD_MS;
    this.#usedMs += this.#endStep(startMs) - startMs;
    // Not `defer`, which can wait for many turns while connections are accepted.
    if (!wasTracked && this.#usedMs >= TURN_TRACKING_THRESHOLD_MS) nextTurn(this.#endTurn);
    return true;
  }

  /** Runs the step in a later turn. Has no effect if it is already waiting. */
  push(address: string, step: InputStep): void {
    const earlierCount = this.#steps.countOf(address);
    this.#steps.add(address, step);
    this.#length += this.#steps.countOf(address) - earlierCount;
    this.#schedule();
  }

  /** Like `push`, but the step goes before the others. It must not be waiting already. */
  pushFirst(step: InputStep): void {
    this.#firstSteps.add(step);
    this.#length++;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(this.#runWaiting);
  }

  /** Removes a step if it is waiting. */
  delete(address: string, step: InputStep): void {
    if (this.#firstSteps.delete(step) || this.#steps.delete(address, step)) this.#length--;
  }

  readonly #endTurn = (): void => {
    this.#usedMs = 0;
  };

  #runNext(): void {
    this.#length--;
    const [first] = this.#firstSteps;
    if (first !== undefined) this.#firstSteps.delete(first);
    this.#run(first ?? this.#steps.shift() ?? unreachable("the length counts the waiting steps"));
  }

  #run(step: InputStep): void {
    if (this.#rests !== undefined) this.#stepStartCpuMs = this.#rests.cpuMs();
    step();
  }

  readonly #runWaiting = (): void => {
    const nowMs = this.#clock.monotonicMs();
    this.#runUntil(nowMs + BUDGET_MS, nowMs);
  };

  #runUntil(endMs: number, nowMs: number): void {
    const restMs = this.#restMs(nowMs);
    if (this.#length === 0) this.#isScheduled = false;
    else if (restMs > 0) this.#clock.setTimer(restMs, this.#runWaiting, { background: true });
    else if (nowMs >= endMs) this.#clock.defer(this.#runWaiting);
    else {
      // Streams and promises continue a step's work after it has returned. A tick that a microtask has queued follows all that.
      void Promise.resolve().then(() => process.nextTick(() => this.#runUntil(endMs, this.#endStep(nowMs))));
      this.#runNext();
    }
  }

  /** Starts a rest if one is due. Returns the current time. */
  #endStep(startMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    const rests = this.#rests;
    if (rests === undefined || nowMs - startMs <= LONG_STEP_MS) return nowMs;
    const stepMs = Math.min(nowMs - startMs, rests.cpuMs() - this.#stepStartCpuMs);
    if (stepMs <= LONG_STEP_MS) return nowMs;
    rests.short.untilMs = nowMs + SHORT_REST_MS;
    rests.long.untilMs = nowMs + Math.min(stepMs, MAX_REST_MS);
    this.#restUntilMs = rests.long.untilMs + SHORT_REST_MS;
    return nowMs;
  }

  #restMs(nowMs: number): number {
    const rests = this.#rests;
    return rests === undefined ? 0 : Math.max(this.#restUntilMs, rests.long.untilMs, rests.short.untilMs) - nowMs;
  }
}
