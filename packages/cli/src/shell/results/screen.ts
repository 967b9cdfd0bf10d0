import type { Writable } from "node:stream";
import { OutputMonitor } from "../../output-monitor.ts";
import { ProgressLine } from "../../progress-line.ts";
import { escapeForTerminal, escapeJsonForTerminal } from "../language/tokens.ts";
import { json } from "./json.ts";
import { type Printer, print } from "./printer.ts";
import type { Result } from "./result.ts";

type Stream = Writable & { readonly isTTY?: boolean };

export interface ScreenOptions {
  readonly printer: Printer;
  readonly output: Stream;
  readonly errors: Stream;
}

/** Formats results with a printer and writes them to standard output or standard error, with backpressure. */
export class Screen {
  /** Whether to print JSON instead of using the configured printer. */
  asJson = false;
  readonly progress: ProgressLine;
  readonly #options: ScreenOptions;
  readonly #output: OutputMonitor;
  readonly #errors: OutputMonitor;

  constructor(options: ScreenOptions) {
    this.#options = options;
    this.#output = new OutputMonitor(options.output);
    this.#errors = new OutputMonitor(options.errors);
    this.progress = new ProgressLine({
      printError: (text) => void options.errors.write(text),
      isInteractive: (options.errors as { isTTY?: boolean }).isTTY === true,
      nowMs: () => performance.now(),
    });
  }

  /** Prints a result. Resolves when the stream can accept more data or has closed. */
  async show(result: Result): Promise<void> {
    const { printer, output, errors } = this.#options;
    const { content, to } = print(this.asJson ? json : printer, result);
    const stream = to === "out" ? output : errors;
    const isTerminal = stream.isTTY === true;
    if (isTerminal) this.progress.clear({ isLineOpen: result.kind === "piece" });
    // The plain and JSON printers do not escape control characters. Their output can still reach a terminal, for
    // example a notice on standard error while standard output is piped, so escape it here.
    const needsEscaping = isTerminal && (this.asJson || output.isTTY !== true);
    const monitor = to === "out" ? this.#output : this.#errors;
    await monitor.write(needsEscaping ? escapeJsonForTerminal(content.toString()) : content);
  }

  /** False once standard output is closed, as in `ls -R / | head`. */
  get isOutputOpen(): boolean {
    return this.#output.isOpen;
  }

  /** Whether a write to standard output has failed, for example on a full disk. */
  get hasLostOutput(): boolean {
    return this.#output.failure !== undefined;
  }

  printError(text: string): void {
    this.progress.clear();
    this.#options.errors.write(`${escapeForTerminal(text)}\n`);
  }
}
