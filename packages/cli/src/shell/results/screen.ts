import type { Writable } from "node:stream";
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

  constructor(options: ScreenOptions) {
    this.#options = options;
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
    if (!stream.writable || stream.write(needsEscaping ? escapeJsonForTerminal(content.toString()) : content)) return;
    await new Promise<void>((resolve) => {
      const events = ["drain", "close", "error"];
      const settle = (): void => {
        for (const event of events) stream.off(event, settle);
        resolve();
      };
      for (const event of events) stream.on(event, settle);
    });
  }

  /** False once standard output is closed, as in `ls -R / | head`. */
  get isOutputOpen(): boolean {
    return this.#options.output.writable;
  }

  printError(text: string): void {
    this.progress.clear();
    this.#options.errors.write(`${escapeForTerminal(text)}\n`);
  }
}
