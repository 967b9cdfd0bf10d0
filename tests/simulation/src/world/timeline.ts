/** Time as a seed or a play lets it pass: the world runs until something is so, and no further than the first broken promise. */
import { type Violation, violation } from "../checkers/violation.ts";
import type { World } from "./world.ts";

/** Thrown by all that waits, once there is a violation. */
export class Broken extends Error {}

/** No operation on a disk without faults takes this long. */
const WORK_LIMIT_MS = 60_000;

export class Timeline {
  readonly #world: World;
  readonly #maxEvents: number;
  #violation: Violation | null = null;

  /** @param maxEvents more events than this in the whole run are a violation: the programs are in a loop */
  constructor(world: World, maxEvents = Number.POSITIVE_INFINITY) {
    this.#world = world;
    this.#maxEvents = maxEvents;
  }

  /** The first one; null while nothing wrong was seen. */
  get violation(): Violation | null {
    return this.#violation;
  }

  report(found: Violation): void {
    this.#violation ??= found;
    this.#world.trace.add("-", "check", `${found.rule}: ${found.what}`);
  }

  stopIfBroken(): void {
    if (this.#violation !== null) throw new Broken(`${this.#violation.rule}: ${this.#violation.what}`);
  }

  /** Lets so many milliseconds pass, or fewer if `done` before. */
  async pass(ms: number, done = (): boolean => false): Promise<void> {
    const { loop } = this.#world;
    const endMs = loop.nowMs + ms;
    loop.schedule(endMs, null, () => {});
    const isLooping = (): boolean => loop.count > this.#maxEvents;
    await loop.run(() => this.#violation !== null || done() || loop.nowMs >= endMs || isLooping());
    if (isLooping()) this.report(violation("messages do not multiply", `more than ${this.#maxEvents} events`));
    this.stopIfBroken();
  }

  /** Lets time pass until `done`. Reports a violation if that takes longer than `limitMs`. */
  async until(what: string, limitMs: number, done: () => boolean): Promise<void> {
    await this.pass(limitMs, done);
    if (!done()) this.report(violation("a whole world works", `${what}: not within ${limitMs} ms`));
    this.stopIfBroken();
  }

  /** Lets time pass until an operator's work on a simulated machine is done. Reports a violation if it fails. */
  async finish<T>(what: string, work: Promise<T>): Promise<T> {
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
