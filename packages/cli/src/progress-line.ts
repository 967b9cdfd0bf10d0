import { type Terminal, WIPE_LINE } from "./terminal.ts";

const BAR_WIDTH = 24;
const LINE_WIDTH = 78;
/** A counter appears only after this long without other output, and is redrawn at most this often. */
const COUNTER_INTERVAL_MS = 300;

type Output = Pick<Terminal, "printError" | "isInteractive" | "nowMs">;

/** Shows the progress of a command on standard error, as a bar or a counter that is redrawn in place on a TTY. */
export class ProgressLine {
  readonly #output: Output;
  #lastLogged = "";
  #nextCounterMs = 0;
  #isDrawn = false;

  constructor(output: Output) {
    this.#output = output;
  }

  /** Whether progress is drawn. If not, callers can skip the work of measuring it. */
  get isVisible(): boolean {
    return this.#output.isInteractive;
  }

  /** Draws a bar on a TTY, and does nothing otherwise. `fraction` is from 0 to 1. */
  bar(activity: string, fraction: number): void {
    if (!this.isVisible) return;
    const filled = Math.round(Math.min(1, fraction) * BAR_WIDTH);
    const bar = `${"█".repeat(filled)}${"░".repeat(BAR_WIDTH - filled)} ${Math.floor(fraction * 100)} %`;
    this.#draw(`${bar}  ${activity}`.slice(0, LINE_WIDTH));
  }

  /** Like {@link bar}, but without a TTY it prints each new activity on a line of its own. */
  step(activity: string, fraction: number): void {
    if (!this.isVisible && activity !== this.#lastLogged) this.#output.printError(`${activity}\n`);
    this.#lastLogged = activity;
    this.bar(activity, fraction);
  }

  /** Draws a counter such as "1,200 of 5,000 changes made" on a TTY. It is throttled, so call it for every item. */
  count(done: number, label: string, total?: number): void {
    if (!this.isVisible || this.#output.nowMs() < this.#nextCounterMs) return;
    const ofTotal = total === undefined ? "" : ` of ${total.toLocaleString("en")}`;
    this.#draw(`${done.toLocaleString("en")}${ofTotal} ${label} …`);
    this.#nextCounterMs = this.#output.nowMs() + COUNTER_INTERVAL_MS;
  }

  /** Replaces the progress line with a permanent message. */
  note(text: string): void {
    this.clear();
    this.#output.printError(`${text}\n`);
  }

  /**
   * Erases the progress line before other output. Set `isLineOpen` if that output does not end with a newline; counters
   * then pause until the next call.
   */
  clear({ isLineOpen = false } = {}): void {
    if (this.#isDrawn) this.#output.printError(WIPE_LINE);
    this.#isDrawn = false;
    this.#nextCounterMs = isLineOpen ? Number.POSITIVE_INFINITY : this.#output.nowMs() + COUNTER_INTERVAL_MS;
  }

  #draw(text: string): void {
    this.#output.printError(`${WIPE_LINE}${text}`);
    this.#isDrawn = true;
  }
}
