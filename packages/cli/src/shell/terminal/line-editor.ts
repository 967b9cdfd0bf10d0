import { createInterface, type Interface } from "node:readline";
import { PassThrough, type Readable, type Writable } from "node:stream";
import { StringDecoder } from "node:string_decoder";
import { HistorySearch } from "./history-search.ts";

export interface LineEditorOptions {
  readonly input: Readable & { setRawMode?(isRaw: boolean): unknown };
  readonly output: Writable;
  /** Earlier command lines, newest first. */
  readonly history: readonly string[];
  /** Returns the completions for the last token of a line, and that token as it was typed. */
  readonly complete: (line: string) => Promise<[candidates: string[], word: string]>;
  /** Called for Ctrl-C while no line is being read. */
  readonly onInterrupt: () => void;
}

/** A line, or the reason why none was read: Ctrl-C or the end of input. */
export type ReadResult = { readonly line: string } | "interrupted" | "ended";

const CTRL_C = "\x03";
const CTRL_G = "\x07";
const CTRL_R = "\x12";
const CTRL_S = "\x13";
/** Matches one control key that can change where input goes, or the text up to the next such key. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: keys are control characters
const INPUT_SEGMENT = /^(?:[\x03\x04\x07\x12\x13\r\n]|[^\x03\x04\x07\x12\x13\r\n]+)/;
const HISTORY_LINES = 1000;

/**
 * Reads lines from a terminal. Node's readline does the editing; this class routes each key to readline, the history
 * search or the running command. Input typed while a command runs is buffered, so pasted lines run in order. Ctrl-C
 * discards that buffer.
 */
export class LineEditor {
  readonly #options: LineEditorOptions;
  /** The input that is passed on to readline. */
  readonly #keys = new PassThrough();
  /** Decodes the input across chunks, because a long paste can be split in the middle of a multi-byte character. */
  readonly #decoder = new StringDecoder();
  readonly #readline: Interface;
  /** Earlier command lines, newest first. */
  readonly #history: string[];
  /** Buffered input that has not been processed yet. */
  #pending = "";
  #prompt = "";
  #settle: ((read: ReadResult) => void) | undefined;
  #keepsLine = true;
  #search: { readonly history: HistorySearch; readonly before: string } | undefined;
  #hasEnded = false;

  constructor(options: LineEditorOptions) {
    this.#options = options;
    this.#history = [...options.history];
    const { output, complete } = options;
    this.#readline = createInterface({
      input: this.#keys,
      output,
      terminal: true,
      history: [...options.history],
      historySize: HISTORY_LINES,
      removeHistoryDuplicates: true,
      completer: (line: string, done: (error: null, result: [string[], string]) => void) =>
        void complete(line).then((result) => done(null, result)),
    });
    this.#readline.on("history", (lines) => {
      if (!this.#keepsLine) lines.shift();
    });
    this.#readline.on("line", (line) => this.#finish({ line }));
    this.#readline.on("SIGINT", () => {
      output.write("^C\n");
      this.#setLine("");
      this.#finish("interrupted");
    });
    this.#readline.on("close", () => {
      this.#hasEnded = true;
      this.#finish("ended");
    });
    this.resume();
  }

  /** Reads one line. Calls must not overlap. `keep` controls whether the line is added to the history. */
  read(prompt: string, { keep = true }: { keep?: boolean } = {}): Promise<ReadResult> {
    if (this.#hasEnded) return Promise.resolve("ended");
    this.#keepsLine = keep;
    return new Promise((resolve) => {
      this.#settle = resolve;
      this.setPrompt(prompt);
      this.#readline.prompt();
      this.#dispatchInput();
    });
  }

  /** Removes a line from the history. */
  removeFromHistory(line: string): void {
    const at = this.#history.indexOf(line);
    if (at !== -1) this.#history.splice(at, 1);
    const { history } = this.#readline as unknown as { history: string[] };
    if (history[0] === line) history.shift();
  }

  /** Changes the prompt, even while a line is being edited. */
  setPrompt(prompt: string): void {
    const isShown = this.#settle !== undefined && this.#search === undefined && prompt !== this.#prompt;
    this.#prompt = prompt;
    if (this.#search === undefined) this.#readline.setPrompt(prompt);
    if (isShown) this.#readline.prompt(true);
  }

  /** Calls `write` to print complete lines above the line that is being edited. */
  printAbove(write: () => void): void {
    if (this.#settle === undefined) {
      write();
      return;
    }
    const { line, cursor } = this.#readline;
    const prompt = this.#readline.getPrompt();
    this.#readline.setPrompt("");
    this.#setLine("");
    this.#readline.prompt();
    write();
    this.#readline.setPrompt(prompt);
    this.#setLine(line, cursor);
    this.#readline.prompt(true);
  }

  /** Stops reading and leaves raw mode, so that another program can use the terminal. */
  release(): void {
    const { input } = this.#options;
    input.off("data", this.#onData).off("end", this.#onEnd);
    input.pause();
    input.setRawMode?.(false);
  }

  /** Enters raw mode and starts reading. */
  resume(): void {
    const { input } = this.#options;
    input.setRawMode?.(true);
    input.on("data", this.#onData).on("end", this.#onEnd).resume();
  }

  close(): void {
    this.release();
    this.#readline.close();
  }

  readonly #onData = (chunk: Buffer | string): void => this.#handleInput(this.#decoder.write(chunk));
  readonly #onEnd = (): void => this.#readline.close();

  #handleInput(text: string): void {
    this.#pending += text;
    if (this.#settle === undefined && text.includes(CTRL_C)) {
      // Ctrl-C discards the input before it. Input after it belongs to the next line.
      this.#pending = text.slice(text.lastIndexOf(CTRL_C) + 1);
      this.#options.onInterrupt();
    }
    this.#dispatchInput();
  }

  /**
   * Dispatches buffered input in segments, because a key such as Enter or Ctrl-R changes where the next segment goes.
   */
  #dispatchInput(): void {
    while (this.#settle !== undefined && this.#pending !== "") {
      const segment = INPUT_SEGMENT.exec(this.#pending)?.[0] ?? this.#pending;
      this.#pending = this.#pending.slice(segment.length);
      if (this.#search !== undefined) this.#handleSearchKey(segment);
      else if (segment === CTRL_R) this.#beginSearch();
      else this.#keys.write(segment);
    }
  }

  #finish(read: ReadResult): void {
    const settle = this.#settle;
    this.#settle = undefined;
    if (typeof read === "object" && this.#keepsLine && read.line.trim() !== "") this.#history.unshift(read.line);
    settle?.(read);
  }

  #setLine(line: string, cursor = line.length): void {
    // Node.js documents that `line` and `cursor` can be set together.
    Object.assign(this.#readline, { line, cursor });
  }

  #beginSearch(): void {
    this.#search = { history: new HistorySearch(this.#history), before: this.#readline.line };
    this.#showSearch();
  }

  #showSearch(): void {
    if (this.#search === undefined) return;
    const { history } = this.#search;
    this.#readline.setPrompt(`(${history.hasFailed ? "not found" : "search"}) ${history.query}: `);
    this.#setLine(history.match);
    this.#readline.prompt(true);
  }

  #handleSearchKey(text: string): void {
    const search = this.#search?.history;
    if (search === undefined) return;
    if (text === CTRL_R) search.older();
    else if (text === CTRL_S) search.newer();
    else if (text === "\x7f" || text === "\b") search.erase();
    else if (text === CTRL_C || text === CTRL_G) return this.#endSearch(this.#search?.before ?? "");
    else if (/^[^\p{Cc}]+$/u.test(text)) search.type(text);
    else {
      // Enter runs the match. Any other control key ends the search and edits the match.
      this.#endSearch(search.match);
      if (text !== "\x1b") this.#pending = text + this.#pending;
      return;
    }
    this.#showSearch();
  }

  #endSearch(line: string): void {
    this.#search = undefined;
    this.#readline.setPrompt(this.#prompt);
    this.#setLine(line);
    this.#readline.prompt(true);
  }
}
