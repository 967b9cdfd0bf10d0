import { readInput } from "../language/read-input.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { tokenize } from "../language/tokens.ts";
import { plain } from "../results/plain.ts";
import { out, print } from "../results/printer.ts";
import { type Result, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { integer, oneOrMore, optional, path, required, seconds, text, verbatim, zeroOrMore } from "./parameters.ts";

const splitArgs = (line: string): string[] => tokenize(line).map(({ text }) => text);

/**
 * Splits arguments into commands. Accepts either one unquoted command (`time get /a`) or several quoted commands (`time
 * 'get /a' 'get /b'`).
 */
function splitCommands(shell: Shell, args: readonly string[]): string[][] {
  const [first = ""] = args;
  const isSingleCommand =
    shell.commands.has(first) &&
    args.length > 1 &&
    !args.slice(1).every((arg) => shell.commands.has(tokenize(arg)[0]?.text ?? ""));
  return isSingleCommand ? [[...args]] : args.map(splitArgs);
}

async function* executeAll(shell: Shell, args: readonly string[]): AsyncGenerator<Result> {
  for (const commandArgs of splitCommands(shell, args)) yield* shell.execute(commandArgs);
}

/** Waits for `ms`. Rejects if the command is interrupted. */
async function pause(ms: number, { signal }: Shell): Promise<void> {
  const { setTimeout: wait } = await import("node:timers/promises");
  await wait(ms, undefined, { signal });
}

const check = command({
  name: "check",
  topic: "nodes",
  description: "Fails unless a node has the given version.",
  args: { path: required(path), version: required(integer("version")) },
  flags: {},
  example: "check /app/config 3",
  addToTransaction: ({ path, version }, transaction) => transaction.check(path, { version }),
  async run({ path, version }, { zk, signal }) {
    await zk.multi().check(path, { version }).commit({ signal });
  },
});

const txn = command({
  name: "txn",
  topic: "nodes",
  description: "Runs create, set, delete and check commands as one atomic transaction. Put each command in quotes.",
  args: { commands: oneOrMore(text) },
  flags: {},
  example: `txn 'check /app 3' 'set /app "new"' 'create /app/done'`,
  writes: true,
  async run({ commands }, shell) {
    const transaction = shell.zk.multi();
    for (const line of commands) {
      const [name = "", ...args] = splitArgs(line);
      const part = shell.commands.get(name);
      if (part?.addToTransaction === undefined)
        throw new ShellUsageError(`txn: ${name} is not allowed in a transaction; use create, set, delete or check.`);
      const { values, unused } = readInput(part, args, shell);
      if (unused.length > 0)
        throw new ShellUsageError(
          `txn: unexpected arguments for ${name}: ${unused.join(" ")}. Put data that contains spaces in quotes.`,
        );
      part.addToTransaction(values, transaction);
    }
    await transaction.commit({ signal: shell.signal });
  },
});

const loop = command({
  name: "loop",
  topic: "shell",
  description: "Repeats commands, with a pause in seconds between runs. A repeat count of 0 runs until Ctrl-C.",
  args: { repeat: required(integer("times", 0)), pause: required(seconds), command: verbatim("command") },
  flags: {},
  example: "loop 3 0.1 get /app",
  async *run({ repeat, pause: pauseSeconds, command }, shell) {
    for (let times = 0; repeat === 0 || times < repeat; times++) {
      if (times > 0) await pause(pauseSeconds * 1000, shell);
      yield* executeAll(shell, command);
    }
  },
});

const time = command({
  name: "time",
  topic: "shell",
  description: "Runs commands and shows the elapsed time.",
  args: { command: verbatim("command") },
  flags: {},
  example: "time get /app",
  async *run({ command }, shell) {
    const startedMs = performance.now();
    yield* executeAll(shell, command);
    const elapsedSeconds = (performance.now() - startedMs) / 1000;
    yield value({ seconds: elapsedSeconds }, `Took ${elapsedSeconds.toFixed(5)} seconds`);
  },
});

const sleep = command({
  name: "sleep",
  topic: "shell",
  description: "Waits.",
  args: { seconds: required(seconds) },
  flags: {},
  example: "sleep 0.1",
  run: ({ seconds }, shell) => pause(seconds * 1000, shell),
});

const echo = command({
  name: "echo",
  topic: "shell",
  description: "Prints text, replacing each %s with the output of the corresponding command.",
  args: { text: required(text), commands: zeroOrMore(text) },
  flags: {},
  example: "echo 'the port is %s' 'jsonGet /app/config server.port'",
  async *run({ text, commands }, shell) {
    const parts: string[] = [];
    for (const line of commands) parts.push(await captureOutput(shell, splitArgs(line)));
    yield value(text.replace(/%s/g, () => parts.shift() ?? ""));
  },
});

/** Runs a command and returns its plain-text output. `formatChildren` formats lists of children. */
async function captureOutput(shell: Shell, args: readonly string[], formatChildren = plain.children): Promise<string> {
  const printer = { ...plain, children: formatChildren };
  let output = "";
  for await (const result of shell.execute(args)) {
    const { content, to } = print(printer, result);
    if (to === "out") output += content.toString();
    else shell.show(result);
  }
  return output.trimEnd();
}

const pipe = command({
  name: "pipe",
  topic: "shell",
  description:
    "Runs the first command, then runs the next command once per output line, with that line as its last argument.",
  args: { first: required(text), next: oneOrMore(text) },
  flags: {},
  example: "pipe 'find /app config' get",
  async *run({ first, next }, shell) {
    let runs = [splitArgs(first)];
    for (const command of next) {
      const texts: string[] = [];
      for (const args of runs) texts.push(await captureOutput(shell, args, ({ names }) => out(names.join("\n"))));
      const lines = texts.flatMap((text) => text.split("\n")).filter((line) => line !== "");
      runs = lines.map((line) => [...splitArgs(command), "--", line]);
    }
    for (const args of runs) yield* shell.execute(args);
  },
});

const zero = command({
  name: "zero",
  topic: "nodes",
  description: "Sets a node's data to null.",
  args: { path: required(path), version: optional(integer("version")) },
  flags: {},
  example: "zero /app/config",
  writes: true,
  async run({ path, version = -1 }, { zk, signal }) {
    await zk.setData(path, null, { version, signal });
  },
});

/**
 * The maximum data length for `fill`. It is far above any practical node size, but below the maximum length of a
 * JavaScript string.
 */
const MAX_FILL_LENGTH = 2 ** 28;

const fill = command({
  name: "fill",
  topic: "nodes",
  description: "Sets a node's data to a string repeated the given number of times.",
  args: { path: required(path), text: required(text), repeat: required(integer("times", 0)) },
  flags: {},
  example: "fill /app/test x 1000",
  writes: true,
  async run({ path, text, repeat }, { zk, signal }) {
    if (text.length * repeat > MAX_FILL_LENGTH)
      throw new ShellUsageError("The data would be too large for a node. Use a smaller repeat count.");
    await zk.setData(path, text.repeat(repeat), { signal });
  },
});

export const compositeCommands: readonly Command[] = [check, txn, zero, fill, loop, time, sleep, echo, pipe];
