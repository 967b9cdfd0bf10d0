import { inspect, types } from "node:util";
import { nextTurn, type Timer, VirtualClock } from "@vivarium/core/runtime";

/**
 * A virtual clock that advances only when the test says so, but runs zero-delay timers automatically. Replies and disk
 * operations complete, while sessions do not age.
 */
export class TestClock extends VirtualClock {
  #isScheduled = false;

  /** @throws TypeError if `startTime` is invalid */
  constructor(startTime?: Date | number) {
    super(startTime === undefined ? {} : { wallMs: epochMsOf(startTime) });
  }

  override setTimer(delayMs: number, callback: () => void): Timer {
    const timer = super.setTimer(delayMs, callback);
    if (delayMs <= 0) this.#schedule();
    return timer;
  }

  /** Runs due timers in a new event-loop turn, so that promises settle in between as they would in real time. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    nextTurn(() => {
      this.#isScheduled = false;
      this.advance(0);
      if (this.nextDueMs() === 0) this.#schedule();
    });
  }

  /** Advances from timer to timer until the promise settles. */
  async runUntilSettled<T>(promise: Promise<T>, limitMs: number): Promise<T> {
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    promise.then(settle, settle);
    const untilMs = this.monotonicMs() + limitMs;
    await this.run(0);
    while (!settled) {
      const stepMs = this.nextDueMs();
      if (stepMs === null) throw new Error("the promise has not settled, and no timers are pending");
      if (this.monotonicMs() + stepMs > untilMs) {
        throw new Error(`${limitMs} ms of virtual time have passed, and the promise is not settled`);
      }
      await this.run(stepMs);
    }
    return promise;
  }
}

function epochMsOf(startTime: Date | number): number {
  const epochMs = types.isDate(startTime) ? startTime.getTime() : startTime;
  if (Number.isInteger(epochMs) && new Date(epochMs).getTime() >= 0) return epochMs;
  const expected =
    'a Date or whole milliseconds since the Unix epoch, from 1970 on, such as new Date("2030-01-01T02:59Z")';
  throw new TypeError(`startTime is ${inspect(startTime)}; expected ${expected}`);
}
