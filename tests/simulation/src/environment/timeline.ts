import { type Violation, violation } from "../checkers/violation.ts";
import type { Simulation } from "./simulation.ts";

/** Thrown by every {@link Timeline} method that advances time, once a violation has been reported. */
export class ViolationError extends Error {}

/** The time limit for an operator's command. No operation on a disk without faults takes this long. */
const WORK_LIMIT_MS = 60_000;

/** Advances simulated time for a seed or scenario, until a condition holds or the first violation is reported. */
export class Timeline {
  readonly #sim: Simulation;
  readonly #maxEvents: number;
  #violation: Violation | null = null;

  /**
   * @param maxEvents The event limit for the entire run. Exceeding it is a violation, because it indicates an infinite
   *   loop.
   */
  constructor(sim: Simulation, maxEvents = Number.POSITIVE_INFINITY) {
    this.#sim = sim;
    this.#maxEvents = maxEvents;
  }

  /** The first violation, or null if there is none. */
  get violation(): Violation | null {
    return this.#violation;
  }

  report(newViolation: Violation): void {
    this.#violation ??= newViolation;
    this.#sim.trace.add("-", "check", `${newViolation.rule}: ${newViolation.description}`);
  }

  throwIfViolated(): void {
    if (this.#violation !== null) throw new ViolationError(`${this.#violation.rule}: ${this.#violation.description}`);
  }

  /** Advances time by `ms`, or until `done` returns true. */
  async advance(ms: number, done = (): boolean => false): Promise<void> {
    const { loop } = this.#sim;
    const endMs = loop.nowMs + ms;
    loop.schedule(endMs, null, () => {});
    const isLooping = (): boolean => loop.count > this.#maxEvents;
    await loop.run(() => this.#violation !== null || done() || loop.nowMs >= endMs || isLooping());
    if (isLooping()) this.report(violation("messages do not multiply", `more than ${this.#maxEvents} events`));
    this.throwIfViolated();
  }

  /** Advances time until `done` returns true. Reports a violation if that takes longer than `limitMs`. */
  async until(what: string, limitMs: number, done: () => boolean): Promise<void> {
    await this.advance(limitMs, done);
    if (!done()) this.report(violation("the system makes progress", `${what}: not within ${limitMs} ms`));
    this.throwIfViolated();
  }

  /**
   * Advances time until `work`, an operator's command on a simulated machine, completes. Reports a violation if it
   * fails.
   */
  async waitFor<T>(what: string, work: Promise<T>): Promise<T> {
    let isDone = false;
    work.then(
      () => {
        isDone = true;
      },
      (error: Error) => this.report(violation("an operator's command succeeds", `${what}: ${error.message}`)),
    );
    await this.until(what, WORK_LIMIT_MS, () => isDone);
    return work;
  }
}
