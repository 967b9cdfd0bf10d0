import { ClientOptionError, NoAuthError, NoNodeError } from "@vivarium/client";
import { isFault } from "@vivarium/core/base";
import { UsageError } from "./language/usage-error.ts";
import { meantPath } from "./meant-path.ts";
import { failureText } from "./results/failure-text.ts";
import { notice } from "./results/result.ts";
import type { Screen } from "./results/screen.ts";
import type { CommandShell } from "./shell.ts";

/** The conventional exit code after Ctrl-C: 128 + SIGINT. */
export const INTERRUPTED = 130;

/** Flags that every command accepts anywhere before `--`. */
const COMMON = { "--json": "asJson", "--yes": "saysYes" } as const;

/**
 * Runs one command and prints its results or its error.
 *
 * @returns the command's exit code: normally 0, 1 after a failure, or 127 if the command does not exist
 */
export async function runWords(shell: CommandShell, words: readonly string[], screen: Screen): Promise<number> {
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  const isCommon = (word: string, at: number): word is keyof typeof COMMON => at < end && Object.hasOwn(COMMON, word);
  const before = { asJson: screen.asJson, saysYes: shell.saysYes };
  for (const word of words.filter(isCommon)) {
    if (COMMON[word] === "asJson") screen.asJson = true;
    else shell.saysYes = true;
  }
  shell.exitCode = 0;
  screen.progress.clear();
  try {
    for await (const result of shell.perform(words.filter((word, at) => !isCommon(word, at)))) {
      await screen.show(result);
      if (!screen.isRead) break;
    }
    return shell.exitCode;
  } catch (error) {
    // ClientOptionError is a TypeError, but it means invalid input, such as a mistyped host, and not a bug in the
    // shell.
    const isMistake = error instanceof ClientOptionError;
    if (!(error instanceof Error) || (isFault(error) && !isMistake)) throw error;
    // An interrupted command can throw a UsageError to report its progress.
    if (!shell.signal.aborted || error instanceof UsageError) screen.complain(failureText(error));
    if (shell.signal.aborted) return INTERRUPTED;
    // Show hints only on a terminal. Scripts get exactly zkCli's message.
    const hint = screen.progress.isVisible ? await hintFor(error, shell) : undefined;
    if (hint !== undefined) await screen.show(notice(hint));
    return error instanceof UsageError ? error.exitCode : 1;
  } finally {
    screen.progress.clear();
    screen.asJson = before.asJson;
    shell.saysYes = before.saysYes;
  }
}

/** Returns an explanation to print after zkCli's short error message. */
async function hintFor(error: Error, shell: CommandShell): Promise<string | undefined> {
  if (error instanceof NoAuthError) return error.message;
  if (!(error instanceof NoNodeError) || error.path === undefined || shell.connection.state !== "connected")
    return undefined;
  return meantPath(shell.zk, error.path).catch(() => undefined);
}
