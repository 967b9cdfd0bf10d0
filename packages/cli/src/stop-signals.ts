import type { Logger } from "@vivarium/core/runtime";
import { ExitCode } from "./exit-code.ts";
import type { Terminal } from "./terminal.ts";

/** Signals within this time count as one, because a Ctrl-C arrives several times through npm or a wrapper script. */
export const DUPLICATE_SIGNAL_MS = 1000;

/**
 * Handles SIGTERM and SIGINT: the first stops the server gracefully, and a second exits immediately. With
 * `--until-input-ends`, the end of standard input counts as a signal.
 *
 * During startup no write has been acknowledged yet, so the first signal simply exits.
 */
export class StopSignals {
  /** Removes the signal handlers. */
  readonly unsubscribe: () => void;
  readonly #terminal: Terminal;
  readonly #logger: Logger;
  #stop: (() => void) | undefined;
  #firstSignalMs: number | undefined;

  constructor(terminal: Terminal, logger: Logger, untilInputEnds: boolean) {
    this.#terminal = terminal;
    this.#logger = logger;
    const removeSignalHandler = terminal.onStopSignal((signal) => this.#received(signal));
    const removeInputHandler = untilInputEnds ? terminal.onInputEnd(() => this.#received("end of input")) : () => {};
    this.unsubscribe = () => {
      removeSignalHandler();
      removeInputHandler();
    };
  }

  /** Call when the server has started. From then on, a signal calls `stop`. */
  started(stop: () => void): void {
    this.#stop = stop;
    if (this.#firstSignalMs !== undefined) stop();
  }

  #received(signal: string): void {
    const nowMs = this.#terminal.nowMs();
    if (this.#firstSignalMs === undefined) {
      this.#firstSignalMs = nowMs;
      this.#logger.info("stopping", { signal });
      if (this.#stop === undefined) this.#terminal.exit(ExitCode.ok);
      else this.#stop();
    } else if (nowMs - this.#firstSignalMs >= DUPLICATE_SIGNAL_MS) {
      this.#logger.warn("exiting immediately after a second signal", { signal });
      this.#terminal.exit(ExitCode.unexpected);
    }
  }
}
