import { constants } from "node:os";
import type { Shell } from "../commands/command.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";

export interface ProgramOptions {
  /** Variables to add to this process's environment. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Terminates the program when aborted, for example when its lock is lost. */
  readonly stop?: AbortSignal;
}

/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 10_000;

/**
 * Runs a program in the shell's terminal and waits for it to exit. While it runs, it receives the keyboard input, and
 * signals sent to the shell are forwarded to it.
 *
 * @returns the exit code, or 128 plus the signal number if a signal terminated the program
 * @throws ShellUsageError if the program cannot be started
 */
export async function runProgram(
  shell: Shell,
  [file = "", ...args]: readonly string[],
  options: ProgramOptions = {},
): Promise<number> {
  if (file === "") throw new ShellUsageError("The name of the program to run is empty.");
  const { environment, stop } = options;
  const { startProgram } = await import("./start-program.ts");
  const reclaimTerminal = shell.releaseTerminal();
  const program = startProgram(file, args, { ...process.env, ...environment });
  const { child } = program;
  let kill: NodeJS.Timeout | undefined;
  const terminate = (): void => {
    program.kill("SIGTERM");
    kill = setTimeout(() => program.kill("SIGKILL"), GRACE_MS);
  };
  if (stop?.aborted === true) terminate();
  stop?.addEventListener("abort", terminate, { once: true });
  // Do not forward SIGINT from a terminal, which already sends it to both processes.
  shell.forwardSignal = (signal) => void (signal === "SIGINT" && process.stdin.isTTY ? false : program.kill(signal));
  try {
    return await new Promise<number>((resolve, reject) => {
      child.on("error", (error) => reject(new ShellUsageError(`Cannot run ${file}: ${error.message}`, 127)));
      child.on("close", (code, signal) => resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal])));
    });
  } finally {
    clearTimeout(kill);
    stop?.removeEventListener("abort", terminate);
    shell.forwardSignal = undefined;
    reclaimTerminal();
  }
}
