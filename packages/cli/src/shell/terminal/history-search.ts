/** The state of a reverse incremental history search (Ctrl-R). It does no I/O. */

export class HistorySearch {
  query = "";
  /** Newest first. */
  readonly #lines: readonly string[];
  #at = 0;
  #found = "";

  constructor(lines: readonly string[]) {
    this.#lines = lines;
  }

  /** The current match, or the previous match if no line contains the query. */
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

  /** Removes the last character of the query and restarts from the newest line. */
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
      // Skip lines that are identical to the current match.
      if (!line.includes(this.query) || (at !== this.#at && line === this.#found)) continue;
      this.#at = at;
      this.#found = line;
      return;
    }
  }
}
