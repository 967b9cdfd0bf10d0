import { readInput } from "../language/read-input.ts";
import { UsageError } from "../language/usage-error.ts";
import { wordsOf } from "../language/words.ts";
import { plain } from "../results/plain.ts";
import { out, print } from "../results/printer.ts";
import { type Result, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { any, integer, one, optional, path, seconds, some, text, verbatim } from "./parameters.ts";

const textsOf = (line: string): string[] => wordsOf(line).map(({ text }) => text);

/** Accepts either one unquoted command (`time get /a`) or several quoted commands (`time 'get /a' 'get /b'`). */
function commandsOf(shell: Shell, words: readonly string[]): string[][] {
  const [first = ""] = words;
  const isOne =
    shell.commands.has(first) &&
    words.length > 1 &&
    !words.slice(1).every((word) => shell.commands.has(wordsOf(word)[0]?.text ?? ""));
  return isOne ? [[...words]] : words.map(textsOf);
}

async function* performAll(shell: Shell, words: readonly string[]): AsyncGenerator<Result> {
  for (const each of commandsOf(shell, words)) yield* shell.perform(each);
}

/** Waits for `ms`. Rejects if the command is interrupted. */
async function pause(ms: number, { signal }: Shell): Promise<void> {
  const { setTimeout: wait } = await import("node:timers/promises");
  await wait(ms, undefined, { signal });
}

const check = command({
  name: "check",
  topic: "nodes",
  does: "Fails unless a node has the given version.",
  args: { path: one(path), version: one(integer("version")) },
  flags: {},
  example: "check /app/config 3",
  join: ({ path, version }, together) => together.check(path, { version }),
  async run({ path, version }, { zk, signal }) {
    await zk.multi().check(path, { version }).commit({ signal });
  },
});

const txn = command({
  name: "txn",
  topic: "nodes",
  does: "Runs create, set, delete and check commands as one atomic transaction. Put each command in quotes.",
  args: { commands: some(text) },
  flags: {},
  example: `txn 'check /app 3' 'set /app "new"' 'create /app/done'`,
  writes: true,
  async run({ commands }, shell) {
    const transaction = shell.zk.multi();
    for (const line of commands) {
      const [name = "", ...words] = textsOf(line);
      const part = shell.commands.get(name);
      if (part?.join === undefined)
        throw new UsageError(`txn: ${name} is not allowed in a transaction; use create, set, delete or check.`);
      const { values, unused } = readInput(part, words, shell);
      if (unused.length > 0)
        throw new UsageError(
          `txn: unexpected arguments for ${name}: ${unused.join(" ")}. Put data that contains spaces in quotes.`,
        );
      part.join(values, transaction);
    }
    await transaction.commit({ signal: shell.signal });
  },
});

const loop = command({
  name: "loop",
  topic: "shell",
  does: "Repeats commands, with a pause in seconds between runs. A repeat count of 0 runs until Ctrl-C.",
  args: { repeat: one(integer("times", 0)), pause: one(seconds), command: verbatim("command") },
  flags: {},
  example: "loop 3 0.1 get /app",
  async *run({ repeat, pause: between, command }, shell) {
    for (let times = 0; repeat === 0 || times < repeat; times++) {
      if (times > 0) await pause(between * 1000, shell);
      yield* performAll(shell, command);
    }
  },
});

const time = command({
  name: "time",
  topic: "shell",
  does: "Runs commands and shows the elapsed time.",
  args: { command: verbatim("command") },
  flags: {},
  example: "time get /app",
  async *run({ command }, shell) {
    const startedMs = performance.now();
    yield* performAll(shell, command);
    const took = (performance.now() - startedMs) / 1000;
    yield value({ seconds: took }, `Took ${took.toFixed(5)} seconds`);
  },
});

const sleep = command({
  name: "sleep",
  topic: "shell",
  does: "Waits.",
  args: { seconds: one(seconds) },
  flags: {},
  example: "sleep 0.1",
  run: ({ seconds }, shell) => pause(seconds * 1000, shell),
});

const echo = command({
  name: "echo",
  topic: "shell",
  does: "Prints text, replacing each %s with the output of the corresponding command.",
  args: { text: one(text), commands: any(text) },
  flags: {},
  example: "echo 'the port is %s' 'json_get /app/config server.port'",
  async *run({ text, commands }, shell) {
    const parts: string[] = [];
    for (const line of commands) parts.push(await printed(shell, textsOf(line)));
    yield value(text.replace(/%s/g, () => parts.shift() ?? ""));
  },
});

/** Runs a command and returns its plain-text output. `formatChildren` formats lists of children. */
async function printed(shell: Shell, words: readonly string[], listed = plain.children): Promise<string> {
  const printer = { ...plain, children: listed };
  let all = "";
  for await (const result of shell.perform(words)) {
    const { content, to } = print(printer, result);
    if (to === "out") all += content.toString();
    else shell.show(result);
  }
  return all.trimEnd();
}

const pipe = command({
  name: "pipe",
  topic: "shell",
  does: "Runs the first command, then runs the next command once per output line, with that line as its last argument.",
  args: { first: one(text), next: some(text) },
  flags: {},
  example: "pipe 'find /app config' get",
  async *run({ first, next }, shell) {
    let runs = [textsOf(first)];
    for (const command of next) {
      const texts: string[] = [];
      for (const words of runs) texts.push(await printed(shell, words, ({ names }) => out(names.join("\n"))));
      const lines = texts.flatMap((text) => text.split("\n")).filter((line) => line !== "");
      runs = lines.map((line) => [...textsOf(command), "--", line]);
    }
    for (const words of runs) yield* shell.perform(words);
  },
});

const zero = command({
  name: "zero",
  topic: "nodes",
  does: "Sets a node's data to null.",
  args: { path: one(path), version: optional(integer("version")) },
  flags: {},
  example: "zero /app/config",
  writes: true,
  async run({ path, version = -1 }, { zk, signal }) {
    await zk.setData(path, null, { version, signal });
  },
});

/** Far above any practical node size, but below the maximum length of a JavaScript string. */
const MOST_LETTERS = 2 ** 28;

const fill = command({
  name: "fill",
  topic: "nodes",
  does: "Sets a node's data to a string repeated the given number of times.",
  args: { path: one(path), text: one(text), repeat: one(integer("times", 0)) },
  flags: {},
  example: "fill /app/test x 1000",
  writes: true,
  async run({ path, text, repeat }, { zk, signal }) {
    if (text.length * repeat > MOST_LETTERS)
      throw new UsageError("The data would be too large for a node. Use a smaller repeat count.");
    await zk.setData(path, text.repeat(repeat), { signal });
  },
});

export const composing: readonly Command[] = [check, txn, zero, fill, loop, time, sleep, echo, pipe];
