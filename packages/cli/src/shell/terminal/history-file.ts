import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";

const KEPT_LINES = 1000;

/** Persists the command history in a file that only its owner can read. I/O errors are ignored. */
export class HistoryFile {
  readonly #file: string;
  /** Serializes appends, so that lines stay in order. */
  #written = Promise.resolve();

  constructor(environment: NodeJS.ProcessEnv = process.env) {
    const state = environment["XDG_STATE_HOME"] ?? join(environment["HOME"] ?? homedir(), ".local", "state");
    this.#file = join(state, "vivarium", "shell-history");
  }

  /** Returns the history, newest first. Trims the file when it exceeds twice the retained number of lines. */
  async read(): Promise<string[]> {
    const text = await readFile(this.#file, "utf8").catch(() => "");
    const lines = text.split("\n").filter((line) => line !== "");
    const kept = lines.slice(-KEPT_LINES);
    if (lines.length > 2 * KEPT_LINES)
      await writeFile(this.#file, `${kept.join("\n")}\n`, { mode: FileMode.secretFile }).catch(() => {});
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
    try {
      await mkdir(dirname(this.#file), { recursive: true, mode: FileMode.secretDirectory });
      await appendFile(this.#file, `${line.replaceAll("\n", " ")}\n`, { mode: FileMode.secretFile });
    } catch {
      // The file is not writable, so the history lasts only until the shell exits.
    }
  }
}
