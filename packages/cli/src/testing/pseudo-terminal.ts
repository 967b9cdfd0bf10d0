// The real command at a real pseudo-terminal, which util-linux's `script` makes.

import { type ChildProcessWithoutNullStreams, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { stripVTControlCharacters } from "node:util";

/** What is not to be seen by then never comes. */
const PATIENCE_MS = 60_000;

/** Why there is none on this machine, or false. */
export const noPseudoTerminal =
  !/util-linux/.test(String(spawnSync("script", ["--version"]).stdout)) && "needs script, of util-linux";

export class PseudoTerminal {
  readonly #child: ChildProcessWithoutNullStreams;
  /** Its first line names the device. */
  #all = "";
  #seen = 0;
  readonly exitCode: Promise<number>;

  constructor(words: readonly string[], environment: NodeJS.ProcessEnv) {
    const line = `tty; stty cols 100 rows 24; exec ${words.map((word) => `'${word}'`).join(" ")}`;
    const env = { ...process.env, SHELL: "/bin/sh", TERM: "xterm", ...environment };
    this.#child = spawn("script", ["-qefc", line, "/dev/null"], { env });
    this.#child.stdout.setEncoding("utf8").on("data", (text) => (this.#all += text));
    this.exitCode = once(this.#child, "exit").then(([code]) => code);
  }

  /** Types, and waits until what has come since the last call matches. Returns that as it came. */
  async types(keys: string, expected: RegExp): Promise<string> {
    this.#child.stdin.write(keys);
    const signal = AbortSignal.timeout(PATIENCE_MS);
    const fresh = (): string => this.#all.slice(this.#seen);
    while (!expected.test(stripVTControlCharacters(fresh()).replaceAll("\r", ""))) {
      await once(this.#child.stdout, "data", { signal }).catch(() => {
        throw new Error(`no ${expected} in ${JSON.stringify(fresh())}`);
      });
    }
    const text = fresh();
    this.#seen = this.#all.length;
    return text;
  }

  resize(columns: number): void {
    execFileSync("stty", ["-F", this.#all.slice(0, this.#all.indexOf("\r")), "cols", String(columns)]);
  }

  close(): void {
    this.#child.kill("SIGKILL");
  }
}
