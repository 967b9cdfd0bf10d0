import { appendFile, mkdir, readFile, realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { FileMode, homeDirectory, replaceFile } from "@vivarium/core/runtime";

const KEPT_LINES = 1000;

/** Persists the command history in a file that only its owner can read. I/O errors are ignored. */
export class HistoryFile {
  /** Undefined if the user has no home directory. The history then lasts only until the shell exits. */
  readonly #file: string | undefined;
  /** Serializes appends, so that lines stay in order. */
  #written = Promise.resolve();

  constructor(environment: NodeJS.ProcessEnv = process.env) {
    const home = environment["HOME"] || homeDirectory();
    const state = environment["XDG_STATE_HOME"] || (home && join(home, ".local", "state"));
    this.#file = state ? join(state, "vivarium", "shell-history") : undefined;
  }

  /** Returns the history, newest first. Trims the file when it exceeds twice the retained number of lines. */
  async read(): Promise<string[]> {
    if (this.#file === undefined) return [];
    const text = await readFile(this.#file, "utf8").catch(() => "");
    const lines = text.split("\n").filter((line) => line !== "");
    const kept = lines.slice(-KEPT_LINES);
    if (lines.length > 2 * KEPT_LINES)
      await realpath(this.#file)
        .then((file) => replaceFile(file, `${kept.join("\n")}\n`))
        .catch(() => {});
    return kept.reverse();
  }

  add(line: string): void {
    this.#written = this.#written.then(() => this.#append(line));
  }

  /** Resolves when all added lines are written. The shell waits for this before it exits. */
  get written(): Promise<void> {
    return this.#written;
  }

  async #append(line: string): Promise<void> {
    if (this.#file === undefined) return;
    try {
      await mkdir(dirname(this.#file), { recursive: true, mode: FileMode.secretDirectory });
      await appendFile(this.#file, `${line.replaceAll("\n", " ")}\n`, { mode: FileMode.secretFile });
    } catch {
      // The file is not writable, so the history lasts only until the shell exits.
    }
  }
}
