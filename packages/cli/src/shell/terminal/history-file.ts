/** The lines of earlier shells, in a file that only its owner can read. Without it the shell works all the same. */
import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { FileMode } from "@vivarium/core/runtime";

const KEPT_LINES = 1000;

export class HistoryFile {
  readonly #file: string;
  /** One after the other, so that they keep their order. */
  #written = Promise.resolve();

  constructor(environment: NodeJS.ProcessEnv = process.env) {
    const state = environment["XDG_STATE_HOME"] ?? join(environment["HOME"] ?? homedir(), ".local", "state");
    this.#file = join(state, "vivarium", "shell-history");
  }

  /** Newest first; cuts the file when it has grown to twice what is kept. */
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

  /** Resolves when all lines are in the file: a shell does not end before. */
  get written(): Promise<void> {
    return this.#written;
  }

  async #append(line: string): Promise<void> {
    try {
      await mkdir(dirname(this.#file), { recursive: true, mode: FileMode.secretDirectory });
      await appendFile(this.#file, `${line.replaceAll("\n", " ")}\n`, { mode: FileMode.secretFile });
    } catch {
      // A home that cannot be written to: the history ends with the shell.
    }
  }
}
