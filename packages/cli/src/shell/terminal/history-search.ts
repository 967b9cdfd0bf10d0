/** Ctrl-R: what is typed is looked for in the lines before, the newest first. Pure: it knows neither keys nor a screen. */

export class HistorySearch {
  query = "";
  /** Newest first. */
  readonly #lines: readonly string[];
  #at = 0;
  #found = "";

  constructor(lines: readonly string[]) {
    this.#lines = lines;
  }

  /** The line that is shown; the last one found when nothing has the query in it. */
  get found(): string {
    return this.#found;
  }

  get hasFailed(): boolean {
    return this.query !== "" && !this.#found.includes(this.query);
  }

  type(text: string): void {
    this.query += text;
    this.#look(this.#at, 1);
  }

  /** Takes the last letter back, and begins again with the newest line. */
  erase(): void {
    this.query = [...this.query].slice(0, -1).join("");
    if (this.query === "") this.#found = "";
    this.#at = 0;
    this.#look(0, 1);
  }

  older(): void {
    this.#look(this.#at + 1, 1);
  }

  newer(): void {
    this.#look(this.#at - 1, -1);
  }

  #look(from: number, step: 1 | -1): void {
    if (this.query === "") return;
    for (let at = from; at >= 0 && at < this.#lines.length; at += step) {
      const line = this.#lines[at] ?? "";
      // The same line twice in a row of findings tells nothing.
      if (!line.includes(this.query) || (at !== this.#at && line === this.#found)) continue;
      this.#at = at;
      this.#found = line;
      return;
    }
  }
}
