import { type ChildProcessWithoutNullStreams, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { stripVTControlCharacters } from "node:util";

/** The timeout for expected output. */
const OUTPUT_TIMEOUT_MS = 60_000;

/** The reason to skip pseudo-terminal tests on this machine, or false. */
export const noPseudoTerminal =
  !/util-linux/.test(String(spawnSync("script", ["--version"]).stdout)) && "needs script from util-linux";

/** Runs a command on a real pseudo-terminal, created by util-linux's `script`. */
export class PseudoTerminal {
  readonly #child: ChildProcessWithoutNullStreams;
  /** All output so far. The first line is the terminal's device path. */
  #output = "";
  #readOffset = 0;
  readonly exitCode: Promise<number>;

  constructor(args: readonly string[], environment: NodeJS.ProcessEnv) {
    const line = `tty; stty cols 100 rows 24; exec ${args.map((arg) => `'${arg}'`).join(" ")}`;
    const env = { ...process.env, SHELL: "/bin/sh", TERM: "xterm", ...environment };
    this.#child = spawn("script", ["-qefc", line, "/dev/null"], { env });
    this.#child.stdout.setEncoding("utf8").on("data", (text) => (this.#output += text));
    this.exitCode = once(this.#child, "exit").then(([code]) => code);
  }

  /** Sends keys, and waits until the output since the last call matches. Returns that raw output. */
  async type(keys: string, expected: RegExp): Promise<string> {
    this.#child.stdin.write(keys);
    const signal = AbortSignal.timeout(OUTPUT_TIMEOUT_MS);
    const unreadOutput = (): string => this.#output.slice(this.#readOffset);
    while (!expected.test(stripVTControlCharacters(unreadOutput()).replaceAll("\r", ""))) {
      await once(this.#child.stdout, "data", { signal }).catch(() => {
        throw new Error(`no ${expected} in ${JSON.stringify(unreadOutput())}`);
      });
    }
    const text = unreadOutput();
    this.#readOffset = this.#output.length;
    return text;
  }

  resize(columns: number): void {
    execFileSync("stty", ["-F", this.#output.slice(0, this.#output.indexOf("\r")), "cols", String(columns)]);
  }

  close(): void {
    this.#child.kill("SIGKILL");
  }
}
