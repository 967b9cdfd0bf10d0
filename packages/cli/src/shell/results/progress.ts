/** How far a long command is, in one line that is drawn over itself. Only a terminal gets it, and only while nothing else is said. */
import type { Writable } from "node:stream";

/** A command that is done sooner, or has shown something since, needs no such line. */
const QUIET_MS = 300;
const WIPE = "\r\x1b[K";

export class Progress {
  readonly #terminal: Writable | undefined;
  readonly #nowMs: () => number;
  #dueMs = 0;
  #isDrawn = false;

  constructor(errors: Writable & { readonly isTTY?: boolean }, nowMs = () => performance.now()) {
    this.#terminal = errors.isTTY === true ? errors : undefined;
    this.#nowMs = nowMs;
  }

  /** False: it is not worth finding out how far a command is. */
  get isWatched(): boolean {
    return this.#terminal !== undefined;
  }

  /** "1,200 of 5,000 changes made". Cheap enough to be called for each. */
  tell(done: number, what: string, all?: number): void {
    if (this.#terminal === undefined || this.#nowMs() < this.#dueMs) return;
    const of = all === undefined ? "" : ` of ${all.toLocaleString("en")}`;
    this.#terminal.write(`${WIPE}${done.toLocaleString("en")}${of} ${what} …`);
    this.#isDrawn = true;
    this.#dueMs = this.#nowMs() + QUIET_MS;
  }

  /** Makes way for something else. If that leaves its line open, nothing is drawn until the next call. */
  wipe({ isLineOpen = false } = {}): void {
    if (this.#isDrawn) this.#terminal?.write(WIPE);
    this.#isDrawn = false;
    this.#dueMs = isLineOpen ? Number.POSITIVE_INFINITY : this.#nowMs() + QUIET_MS;
  }
}
