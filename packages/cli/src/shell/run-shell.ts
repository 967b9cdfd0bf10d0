/**
 * `vivarium shell [HOSTS] [command]`: one command, the lines of standard input, or a person at a terminal. What only a
 * person needs is loaded for a person only.
 */

import type { Readable } from "node:stream";
import { ClientOptionError } from "@vivarium/client";
import { commands } from "./commands/index.ts";
import { Connection } from "./connection.ts";
import { clientIdentity } from "./identity.ts";
import { type Invocation, readInvocation, shellHelp } from "./invocation.ts";
import { UsageError } from "./language/usage-error.ts";
import { wordsOf } from "./language/words.ts";
import { plain } from "./results/plain.ts";
import type { Printer } from "./results/printer.ts";
import { Screen } from "./results/screen.ts";
import { INTERRUPTED, runWords } from "./run-line.ts";
import type { RunShellOptions } from "./run-shell-options.ts";
import { CommandShell } from "./shell.ts";

/** As other commands of Vivarium end when they were called wrongly. */
const INVALID_INVOCATION = 2;

/** Returns the exit code of the process: that of the last command. */
export async function runShell(options: RunShellOptions): Promise<number> {
  const { words, input, output, errors } = options;
  try {
    const read = readInvocation(words, commands);
    const identity = await clientIdentity(read.identity, options.environment);
    const invocation = { ...read, hosts: await reachable(read, options), client: { ...read.client, ...identity } };
    if (invocation.help) {
      output.write(shellHelp);
      return 0;
    }
    const isPerson =
      invocation.command.length === 0 && !invocation.isScript && input.isTTY === true && output.isTTY === true;
    if (isPerson) {
      const { runInteractive } = await import("./terminal/interactive.ts");
      return await runInteractive({ ...options, invocation });
    }
    const screen = new Screen({ printer: await printerFor(options), output, errors });
    screen.asJson = invocation.json;
    const connection = new Connection({ hosts: invocation.hosts, client: invocation.client });
    const { readOnly } = invocation;
    const shell = new CommandShell({
      connection,
      commands,
      readOnly,
      progress: screen.progress,
      show: (result) => void screen.show(result),
    });
    shell.saysYes = invocation.yes;
    // What is held, a lock or an ephemeral node, is given back also when somebody ends this.
    const forget = options.onStopSignal?.((signal) => {
      shell.interrupt(signal);
      // The next one ends the process at once, whatever it is waiting for.
      if (shell.signal.aborted) forget?.();
    });
    try {
      if (invocation.command.length > 0) return await runWords(shell, invocation.command, screen);
      return await runScript(shell, input, screen, invocation.stopAtFailure);
    } finally {
      forget?.();
      await connection.close();
    }
  } catch (error) {
    if (!(error instanceof UsageError || error instanceof ClientOptionError)) throw error;
    errors.write(`vivarium shell: ${error.message}\n`);
    return INVALID_INVOCATION;
  }
}

async function reachable({ hosts, tunnel }: Invocation, { errors, environment }: RunShellOptions): Promise<string> {
  if (tunnel === undefined) return hosts;
  const { tunnelTo } = await import("./tunnel.ts");
  return tunnelTo(hosts, { gateway: tunnel, environment, complain: (text) => errors.write(text) });
}

/** What a node holds must not reach a terminal as it is, and a pipe must get nothing else. */
async function printerFor({ output, environment = process.env }: RunShellOptions): Promise<Printer> {
  if (output.isTTY !== true) return plain;
  const { personPrinter } = await import("./results/person.ts");
  const hasColours = environment["NO_COLOR"] === undefined;
  return personPrinter({ hasColours, width: () => output.columns ?? 80 });
}

/** Runs line after line, as zkCli does also after a failure, unless told otherwise. */
async function runScript(
  shell: CommandShell,
  input: Readable,
  screen: Screen,
  stopAtFailure: boolean,
): Promise<number> {
  const { createInterface } = await import("node:readline");
  let exitCode = 0;
  for await (const line of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY, signal: shell.signal })) {
    const words = wordsOf(line);
    if (words.length === 0 || line.trimStart().startsWith("#")) continue;
    shell.history.push(line);
    if (words.some(({ isOpen }) => isOpen)) {
      screen.complain(`A quote is not closed, so nothing was done: ${line}`);
      exitCode = 1;
    } else {
      const code = await runWords(
        shell,
        words.map(({ text }) => text),
        screen,
      );
      if (shell.isOver) return exitCode;
      if (shell.signal.aborted) return code;
      exitCode = code;
    }
    if (stopAtFailure && exitCode !== 0) return exitCode;
  }
  return shell.signal.aborted ? INTERRUPTED : exitCode;
}
