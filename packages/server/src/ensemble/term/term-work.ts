import { isProgrammingError } from "@vivarium/core/base";

/**
 * The callbacks of an operation. The server shuts down if either throws, or if the operation fails with a programming
 * error.
 */
export interface WorkCallbacks<T> {
  /** Called with the operation's result, unless the term has ended. */
  done(result: T): void;
  failed(error: Error): void;
}

/**
 * Tracks the pending disk and network operations of a term. Results that arrive after the term has ended are ignored.
 * The next term starts only when all operations have finished, so two terms never work on the same files.
 */
export class TermWork {
  readonly #running = new Set<Promise<void>>();
  readonly #onFault: (error: Error) => void;
  #isEnded = false;

  constructor(onFault: (error: Error) => void) {
    this.#onFault = onFault;
  }

  track<T>(work: Promise<T>, { done, failed }: WorkCallbacks<T>): void {
    const running: Promise<void> = work
      .then(
        (result) => {
          if (!this.#isEnded) done(result);
        },
        (error: Error) => {
          if (isProgrammingError(error)) throw error;
          failed(error);
        },
      )
      .catch(this.#onFault)
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Ends the term. Resolves when all pending operations have finished. */
  async end(): Promise<void> {
    this.#isEnded = true;
    while (this.#running.size > 0) await Promise.all(this.#running);
  }
}
