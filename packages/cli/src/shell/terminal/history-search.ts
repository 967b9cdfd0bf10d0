/** The state of a reverse incremental history search (Ctrl-R). It does no I/O. */

export class HistorySearch {
  query = "";
  /** The history lines to search, newest first. */
  readonly #lines: readonly string[];
  #index = 0;
  #match = "";

  constructor(lines: readonly string[]) {
    this.#lines = lines;
  }

  /** The current match, or the previous match if no line contains the query. */
  get match(): string {
    return this.#match;
  }

  get hasFailed(): boolean {
    return this.query !== "" && !this.#match.includes(this.query);
  }

  type(text: string): void {
    this.query += text;
    this.#search(this.#index, 1);
  }

  /** Removes the last character of the query and restarts from the newest line. */
  erase(): void {
    this.query = [...this.query].slice(0, -1).join("");
    if (this.query === "") this.#match = "";
    this.#index = 0;
    this.#search(0, 1);
  }

  older(): void {
    this.#search(this.#index + 1, 1);
  }

  newer(): void {
    this.#search(this.#index - 1, -1);
  }

  #search(from: number, step: 1 | -1): void {
    if (this.query === "") return;
    for (let at = from; at >= 0 && at < this.#lines.length; at += step) {
      const line = this.#lines[at] ?? "";
      // Skip lines that are identical to the current match.
      if (!line.includes(this.query) || (at !== this.#index && line === this.#match)) continue;
      this.#index = at;
      this.#match = line;
      return;
    }
  }
}
