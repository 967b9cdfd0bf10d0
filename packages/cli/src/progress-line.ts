// How far a command is: a bar that is drawn over itself on a terminal, and lines elsewhere.

import { type Terminal, WIPE_LINE } from "./terminal.ts";

const BAR = 24;
const LINE = 78;

export class ProgressLine {
  readonly #terminal: Terminal;
  /** Elsewhere than on a terminal each thing done is said once. */
  #said = "";

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  progress(doing: string, share: number): void {
    const { isInteractive } = this.#terminal;
    if (isInteractive) {
      const filled = Math.round(Math.min(1, share) * BAR);
      const bar = `${"█".repeat(filled)}${"░".repeat(BAR - filled)} ${Math.floor(share * 100)} %`;
      this.#terminal.complain(`${WIPE_LINE}${`${bar}  ${doing}`.slice(0, LINE)}`);
    } else if (doing !== this.#said) {
      this.#said = doing;
      this.#terminal.complain(`${doing}\n`);
    }
  }

  /** As `progress`, but only for somebody who watches: a file a second is too much for a log. */
  watch(doing: string, share: number): void {
    if (this.#terminal.isInteractive) this.progress(doing, share);
  }

  note(text: string): void {
    this.#terminal.complain(`${this.#terminal.isInteractive ? WIPE_LINE : ""}${text}\n`);
  }

  /** Takes the bar away. */
  end(): void {
    if (this.#terminal.isInteractive) this.#terminal.complain(WIPE_LINE);
  }
}
