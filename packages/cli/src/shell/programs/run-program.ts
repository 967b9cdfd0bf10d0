/**
 * Runs another program at the shell's terminal, to its end. While it runs, keys and signals are for it: Ctrl-C reaches it
 * from the terminal, and what only this process is told is passed on.
 */
import { constants } from "node:os";
import type { Shell } from "../commands/command.ts";
import { UsageError } from "../language/usage-error.ts";

export interface ProgramOptions {
  /** Beside this process's own. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Ends the program, for instance when the lock under which it runs is lost. */
  readonly stop?: AbortSignal;
}

/** From the polite request to end until the one that cannot be refused. */
const GRACE_MS = 10_000;

/** Returns its exit code, 128 and more when a signal ended it. @throws UsageError when there is no such program */
export async function runProgram(
  shell: Shell,
  [file = "", ...args]: readonly string[],
  options: ProgramOptions = {},
): Promise<number> {
  const { environment, stop } = options;
  const { spawn } = await import("node:child_process");
  const takeBack = shell.lendTerminal();
  const child = spawn(file, args, { stdio: "inherit", env: { ...process.env, ...environment } });
  let kill: NodeJS.Timeout | undefined;
  const end = (): void => {
    child.kill("SIGTERM");
    kill = setTimeout(() => child.kill("SIGKILL"), GRACE_MS);
  };
  if (stop?.aborted === true) end();
  stop?.addEventListener("abort", end, { once: true });
  // A terminal sends SIGINT to both of us.
  shell.program = (signal) => void (signal === "SIGINT" && process.stdin.isTTY ? false : child.kill(signal));
  try {
    return await new Promise<number>((resolve, reject) => {
      child.on("error", (error) => reject(new UsageError(`${file} cannot be run: ${error.message}`, 127)));
      child.on("close", (code, signal) => resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal])));
    });
  } finally {
    clearTimeout(kill);
    stop?.removeEventListener("abort", end);
    shell.program = undefined;
    takeBack();
  }
}
