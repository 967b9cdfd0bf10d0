import { ClientOptionError, NoAuthError, NoNodeError } from "@vivarium/client";
import { ADVICE, adviceFor, isProgrammingError } from "@vivarium/core/base";
import { TreeSyncError } from "@vivarium/tree-sync";
import { isGlobalFlag, programLength } from "./language/read-input.ts";
import { ShellUsageError } from "./language/shell-usage-error.ts";
import { quoted, splitLine } from "./language/tokens.ts";
import { failureText } from "./results/failure-text.ts";
import { notice } from "./results/result.ts";
import type { Screen } from "./results/screen.ts";
import type { CommandShell } from "./shell.ts";
import { suggestPath } from "./suggest-path.ts";

/** The conventional exit code after Ctrl-C: 128 + SIGINT. */
export const INTERRUPTED = 130;

function splitGlobalFlags(shell: CommandShell, args: readonly string[]): { flags: string[]; words: string[] } {
  const [name = "", ...tokens] = args.filter((arg) => !isGlobalFlag(arg));
  const positions = [...args.entries()].filter(([, arg]) => !isGlobalFlag(arg)).map(([at]) => at);
  const programStart = positions[positions.length - programLength(shell.find(name), tokens)] ?? args.length;
  const end = args.includes("--") ? Math.min(args.indexOf("--"), programStart) : programStart;
  const own = args.slice(0, end);
  return { flags: own.filter(isGlobalFlag), words: [...own.filter((arg) => !isGlobalFlag(arg)), ...args.slice(end)] };
}

/** Runs a line from a script or from the prompt, and returns its exit code. */
export async function runLine(shell: CommandShell, line: string, screen: Screen): Promise<number> {
  let args: string[];
  try {
    args = splitLine(line);
  } catch (error) {
    if (!(error instanceof ShellUsageError)) throw error;
    screen.printError(error.message);
    await shell.recordFailure(error);
    return error.exitCode;
  }
  return runCommand(shell, args, screen);
}

/**
 * Runs one command and prints its results or its error.
 *
 * @param isOneShot whether the command was given on the command line of `vivarium shell`
 * @returns the command's exit code: normally 0, 1 after a failure, or 127 if the command does not exist
 */
export async function runCommand(
  shell: CommandShell,
  args: readonly string[],
  screen: Screen,
  isOneShot = false,
): Promise<number> {
  const before = { asJson: screen.asJson, saysYes: shell.assumeYes };
  shell.exitCode = 0;
  screen.progress.clear();
  try {
    const { flags, words } = splitGlobalFlags(shell, args);
    screen.asJson ||= flags.includes("--json");
    shell.assumeYes ||= flags.includes("--yes");
    for await (const result of shell.execute(words)) {
      await screen.show(result);
      if (!screen.isOutputOpen && shell.find(words[0] ?? "").stopsWithoutReader === true) break;
    }
    // With --stop-at-failure, a script must not go on to delete what it could not export.
    return shell.exitCode === 0 && screen.hasLostOutput ? 1 : shell.exitCode;
  } catch (error) {
    // ClientOptionError is a TypeError, but it means invalid input, such as a mistyped host, and not a bug in the
    // shell.
    const isUserError = error instanceof ClientOptionError;
    if (!(error instanceof Error) || (isProgrammingError(error) && !isUserError)) throw error;
    // An interrupted command can throw one of these errors to report its progress.
    const isReport = error instanceof ShellUsageError || error instanceof TreeSyncError;
    if (!shell.signal.aborted || isReport) screen.printError(failureText(error));
    if (shell.signal.aborted) return INTERRUPTED;
    // A script on standard input gets exactly zkCli's message.
    const { isVisible } = screen.progress;
    const hints = [isVisible && (await hintFor(error, shell)), (isVisible || isOneShot) && parentHintFor(error, args)];
    for (const hint of hints) if (hint) await screen.show(notice(hint));
    await shell.recordFailure(error);
    return error instanceof ShellUsageError ? error.exitCode : 1;
  } finally {
    screen.progress.clear();
    screen.asJson = before.asJson;
    shell.assumeYes = before.saysYes;
  }
}

/** Returns an explanation to print after zkCli's short error message. */
async function hintFor(error: Error, shell: CommandShell): Promise<string | undefined> {
  if (error instanceof NoAuthError) return adviceFor("shell", error.message);
  if (!(error instanceof NoNodeError) || error.path === undefined || shell.connection.state !== "connected")
    return undefined;
  // After a failed create, the node that is missing is the parent.
  const path = isMissingParent(error) ? error.path.slice(0, error.path.lastIndexOf("/")) : error.path;
  return suggestPath(shell.zk, path).catch(() => undefined);
}

const isMissingParent = (error: Error): boolean => error.message.includes(ADVICE.missingParent.client);

function parentHintFor(error: Error, [name]: readonly string[]): string | undefined {
  if (name !== "create" || !(error instanceof NoNodeError) || !isMissingParent(error)) return undefined;
  return `The parent node does not exist. To create it too, use create -p ${quoted(error.path ?? "")}`;
}
