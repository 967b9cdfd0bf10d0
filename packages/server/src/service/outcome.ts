/**
 * How a server ends: asked to, or by itself, with one line at level error that says why. The first word counts.
 *
 * What cannot be kept must not be acknowledged, and what is in memory after a fault of our own can be trusted by nobody:
 * in both cases the server ends, and not the process that holds it, which may be somebody's tests.
 */
import { isFault } from "@vivarium/core/base";
import type { Logger } from "@vivarium/core/runtime";

export interface OutcomeOptions {
  readonly logger: Logger;
  /** Breaks all clients' connections off, as if the process were gone: not even what is written may leave. */
  abandonClients(): void;
  stop(): Promise<void>;
}

export class Outcome {
  readonly promise: Promise<void>;
  readonly #options: OutcomeOptions;
  #isOver = false;
  #resolve: () => void = () => {};
  #reject: (error: Error) => void = () => {};

  constructor(options: OutcomeOptions) {
    this.#options = options;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // Whoever does not ask why it stopped has seen the log line.
    this.promise.catch(() => {});
  }

  done(): void {
    this.#isOver = true;
    this.#resolve();
  }

  /** @param message what cannot go on, for an error that the server is not to blame for */
  fail(message: string, error: Error): void {
    if (isFault(error)) return this.fault(error);
    this.#end(message, error);
  }

  /** Something was thrown that nobody had expected. */
  readonly fault = (error: Error): void => {
    if (!this.#isOver) this.#options.abandonClients();
    this.#end("this server ends by a fault of its own; please report it", error);
  };

  /** The way down is part of the server's life: what goes wrong there ends it, too, and nobody waits for ever. */
  async of(shutDown: Promise<void>): Promise<void> {
    try {
      await shutDown;
    } catch (error) {
      this.fail("the server cannot stop in order", error as Error);
      throw error;
    }
  }

  #end(message: string, error: Error): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { logger, stop } = this.#options;
    logger.error(message, { error });
    this.#reject(error);
    // What else is broken shows as it goes down, and is no news.
    stop().catch(() => {});
  }
}
