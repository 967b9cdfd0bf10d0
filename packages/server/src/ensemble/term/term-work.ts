import { isProgrammingError } from "@vivarium/core/base";
import type { Termination } from "../../service/index.ts";

/**
 * The callbacks of an operation. The server shuts down if either throws, or if the operation fails with a programming
 * error.
 */
export interface WorkCallbacks<T> {
  /** Called with the operation's result, unless the term has ended. */
  done(result: T): void;
  /** Default: the operation is not expected to fail, and the server shuts down with an internal error. */
  failed?(error: Error): void;
}

/**
 * Tracks the pending disk and network operations of a term. Results that arrive after the term has ended are ignored.
 * The next term starts only when all operations have finished, so two terms never work on the same files.
 */
export class TermWork {
  readonly #running = new Set<Promise<void>>();
  readonly #termination: Termination;
  #isEnded = false;

  constructor(termination: Termination) {
    this.#termination = termination;
  }

  track<T>(work: Promise<T>, { done, failed }: WorkCallbacks<T>): void {
    const running: Promise<void> = work
      .then(
        (result) => {
          if (!this.#isEnded) done(result);
        },
        (error: Error) => {
          if (failed === undefined || isProgrammingError(error)) throw error;
          failed(error);
        },
      )
      .catch(this.#termination.fault)
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /**
   * Tracks a write without which the server cannot continue.
   * @param problem the message with which the server shuts down if the write fails
   */
  trackWrite<T>(write: Promise<T>, problem: string, done: (result: T) => void): void {
    this.track(write, { done, failed: (error) => this.#termination.fail(problem, error) });
  }

  /** Ends the term. Resolves when all pending operations have finished. */
  async end(): Promise<void> {
    this.#isEnded = true;
    while (this.#running.size > 0) await Promise.all(this.#running);
  }
}
