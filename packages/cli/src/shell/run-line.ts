/** Runs one command to its end and shows what it does; a refusal is told and becomes the exit code. */

import { ClientOptionError, NoAuthError, NoNodeError } from "@vivarium/client";
import { isFault } from "@vivarium/core/base";
import { UsageError } from "./language/usage-error.ts";
import { meantPath } from "./meant-path.ts";
import { failureText } from "./results/failure-text.ts";
import { notice } from "./results/result.ts";
import type { Screen } from "./results/screen.ts";
import type { CommandShell } from "./shell.ts";

/** As a shell says it of a command that was ended with Ctrl-C. */
export const INTERRUPTED = 130;

/** These two may stand anywhere in a command; after -- they are words like others. */
const COMMON = { "--json": "asJson", "--yes": "saysYes" } as const;

/** Returns the exit code: 0 or what the command says, 1 for what was refused or failed, 127 for a command that does not exist. */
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
    // Hosts, for instance, that somebody has typed wrong: a TypeError, but no fault of the shell.
    const isMistake = error instanceof ClientOptionError;
    if (!(error instanceof Error) || (isFault(error) && !isMistake)) throw error;
    // What was interrupted may have to say how far it came.
    if (!shell.signal.aborted || error instanceof UsageError) screen.complain(failureText(error));
    if (shell.signal.aborted) return INTERRUPTED;
    // Only for a person: scripts get zkCli's one line.
    const hint = screen.progress.isVisible ? await hintFor(error, shell) : undefined;
    if (hint !== undefined) await screen.show(notice(hint));
    return error instanceof UsageError ? error.exitCode : 1;
  } finally {
    screen.progress.clear();
    screen.asJson = before.asJson;
    shell.saysYes = before.saysYes;
  }
}

/** What zkCli's line leaves people to guess. */
async function hintFor(error: Error, shell: CommandShell): Promise<string | undefined> {
  if (error instanceof NoAuthError) return error.message;
  if (!(error instanceof NoNodeError) || error.path === undefined || shell.connection.state !== "connected")
    return undefined;
  return meantPath(shell.zk, error.path).catch(() => undefined);
}
