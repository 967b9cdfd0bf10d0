/**
 * Reads lines from a person, and owns the keys. Node's readline edits the line; this decides who gets a key: the line, the
 * search of the history, or the command that runs. What is typed while a command runs waits for the next line, so that
 * several pasted lines run one after the other, and Ctrl-C forgets them.
 */

import { createInterface, type Interface } from "node:readline";
import { PassThrough, type Readable, type Writable } from "node:stream";
import { StringDecoder } from "node:string_decoder";
import { HistorySearch } from "./history-search.ts";

export interface LineEditorOptions {
  readonly input: Readable & { setRawMode?(isRaw: boolean): unknown };
  readonly output: Writable;
  /** Newest first. */
  readonly history: readonly string[];
  /** All ways in which the last word, as it was typed, can go on. */
  readonly complete: (line: string) => Promise<[candidates: string[], word: string]>;
  /** Ctrl-C while no line is read. */
  readonly onInterrupt: () => void;
}

/** What was read: a line, or how it came to none. */
export type Read = { readonly line: string } | "interrupted" | "ended";

const CTRL_C = "\x03";
const CTRL_G = "\x07";
const CTRL_R = "\x12";
const CTRL_S = "\x13";
/** A key that changes who reads, or all before the next such key. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: keys are control characters
const PIECE = /^(?:[\x03\x04\x07\x12\x13\r\n]|[^\x03\x04\x07\x12\x13\r\n]+)/;
const HISTORY_LINES = 1000;

export class LineEditor {
  readonly #options: LineEditorOptions;
  /** What readline gets to see of the keys. */
  readonly #keys = new PassThrough();
  /** A long paste may be cut in the middle of a letter. */
  readonly #letters = new StringDecoder();
  readonly #readline: Interface;
  /** Newest first. */
  readonly #history: string[];
  /** Typed ahead. */
  #pending = "";
  #prompt = "";
  #settle: ((read: Read) => void) | undefined;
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

  /** One at a time. `keep`: whether the line goes into the history. */
  read(prompt: string, { keep = true }: { keep?: boolean } = {}): Promise<Read> {
    if (this.#hasEnded) return Promise.resolve("ended");
    this.#keepsLine = keep;
    return new Promise((resolve) => {
      this.#settle = resolve;
      this.setPrompt(prompt);
      this.#readline.prompt();
      this.#handOut();
    });
  }

  /** Takes a line back that must not be found again. */
  forget(line: string): void {
    const at = this.#history.indexOf(line);
    if (at !== -1) this.#history.splice(at, 1);
    const { history } = this.#readline as unknown as { history: string[] };
    if (history[0] === line) history.shift();
  }

  /** Changes the prompt, also while a line is being edited. */
  setPrompt(prompt: string): void {
    const isShown = this.#settle !== undefined && this.#search === undefined && prompt !== this.#prompt;
    this.#prompt = prompt;
    if (this.#search === undefined) this.#readline.setPrompt(prompt);
    if (isShown) this.#readline.prompt(true);
  }

  /** Writes whole lines above the one that is being edited. */
  interject(write: () => void): void {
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

  /** Leaves the terminal to another program. */
  release(): void {
    const { input } = this.#options;
    input.off("data", this.#onData).off("end", this.#onEnd);
    input.pause();
    input.setRawMode?.(false);
  }

  /** Takes it back. */
  resume(): void {
    const { input } = this.#options;
    input.setRawMode?.(true);
    input.on("data", this.#onData).on("end", this.#onEnd).resume();
  }

  close(): void {
    this.release();
    this.#readline.close();
  }

  readonly #onData = (chunk: Buffer | string): void => this.#received(this.#letters.write(chunk));
  readonly #onEnd = (): void => this.#readline.close();

  #received(text: string): void {
    this.#pending += text;
    if (this.#settle === undefined && text.includes(CTRL_C)) {
      // What was typed behind it is for the next line, what was typed before it is forgotten.
      this.#pending = text.slice(text.lastIndexOf(CTRL_C) + 1);
      this.#options.onInterrupt();
    }
    this.#handOut();
  }

  /** Keys go out piece by piece: each of those that end a line decides who gets the next. */
  #handOut(): void {
    while (this.#settle !== undefined && this.#pending !== "") {
      const piece = PIECE.exec(this.#pending)?.[0] ?? this.#pending;
      this.#pending = this.#pending.slice(piece.length);
      if (this.#search !== undefined) this.#searched(piece);
      else if (piece === CTRL_R) this.#beginSearch();
      else this.#keys.write(piece);
    }
  }

  #finish(read: Read): void {
    const settle = this.#settle;
    this.#settle = undefined;
    if (typeof read === "object" && this.#keepsLine && read.line.trim() !== "") this.#history.unshift(read.line);
    settle?.(read);
  }

  #setLine(line: string, cursor = line.length): void {
    // Both are documented as writable together.
    Object.assign(this.#readline, { line, cursor });
  }

  // --- the search

  #beginSearch(): void {
    this.#search = { history: new HistorySearch(this.#history), before: this.#readline.line };
    this.#showSearch();
  }

  #showSearch(): void {
    if (this.#search === undefined) return;
    const { history } = this.#search;
    this.#readline.setPrompt(`(${history.hasFailed ? "not found" : "search"}) ${history.query}: `);
    this.#setLine(history.found);
    this.#readline.prompt(true);
  }

  #searched(text: string): void {
    const search = this.#search?.history;
    if (search === undefined) return;
    if (text === CTRL_R) search.older();
    else if (text === CTRL_S) search.newer();
    else if (text === "\x7f" || text === "\b") search.erase();
    else if (text === CTRL_C || text === CTRL_G) return this.#endSearch(this.#search?.before ?? "");
    else if (/^[^\p{Cc}]+$/u.test(text)) search.type(text);
    else {
      // Enter runs what was found; any other key goes on editing it.
      this.#endSearch(search.found);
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
