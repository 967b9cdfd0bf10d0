import { readdir } from "node:fs/promises";
import type { Command } from "../commands/command.ts";
import type { Argument, Kind } from "../commands/parameters.ts";
import { flagName } from "../language/usage.ts";
import { quoted, visible, type Word, wordsOf } from "../language/words.ts";
import type { CommandShell } from "../shell.ts";

/** Maximum number of completions to show. Longer lists are slow to draw and hard to use. */
const MOST = 200;
/** Timeout for the requests that fetch node names. */
const PATIENCE_MS = 2000;

/**
 * Completes the last token of a line with commands, flags, nodes, files or fixed values. Returns the candidates and the
 * token as it was typed.
 */
export async function complete(shell: CommandShell, line: string): Promise<[candidates: string[], word: string]> {
  const words = wordsOf(line);
  const last = words.at(-1);
  const isNew = last === undefined || (/\s$/.test(line) && !last.isOpen);
  const word: Word = isNew ? { text: "", start: line.length, isOpen: false } : last;
  const typed = line.slice(word.start);
  const before = (isNew ? words : words.slice(0, -1)).map(({ text }) => text);
  const found = await candidates(shell, before, typed, word);
  const fitting = found.filter((each) => each.startsWith(typed));
  const shown = fitting.length > 0 ? fitting : found;
  if (shown.length <= MOST) return [shown, typed];
  const common = commonStart(shown);
  if (common.length > typed.length) return [[common], typed];
  return [[...shown.slice(0, MOST), `… ${(shown.length - MOST).toLocaleString("en")} more`], typed];
}

async function candidates(
  shell: CommandShell,
  before: readonly string[],
  typed: string,
  word: Word,
): Promise<string[]> {
  const [name, ...rest] = before;
  if (name === undefined) return namesOf(shell, typed);
  const command = shell.commands.get(name);
  if (command === undefined) return [];
  if (typed.startsWith("-")) return flagsOf(command);
  const argument = argumentAt(command, rest);
  if (argument?.count === "verbatim" && argument.kind.completes === "command") {
    const own = rest.filter((each) => !each.startsWith("-")).slice(Object.keys(command.args).length - 1);
    return candidates(shell, own, typed, word);
  }
  return argument === undefined ? [] : valuesOf(shell, argument.kind, typed, word);
}

const namesOf = (shell: CommandShell, typed: string): string[] =>
  [...shell.commands.keys()].filter((name) => name.startsWith(typed)).map((name) => `${name} `);

const flagsOf = ({ flags }: Command): string[] =>
  Object.entries(flags).flatMap(([name, { short }]) => [...(short === "" ? [] : [`-${short}`]), `--${flagName(name)}`]);

/** Determines what the next token is: the value of a flag, or a positional argument. */
function argumentAt({ args, flags }: Command, words: readonly string[]): Argument | undefined {
  const flagOf = (word: string | undefined) =>
    Object.entries(flags).find(([name, { short }]) => word === `--${flagName(name)}` || word === `-${short}`)?.[1];
  const value = flagOf(words.at(-1))?.kind;
  if (value !== undefined) return { kind: value, count: "one" };
  const isValue = (at: number): boolean => flagOf(words[at - 1])?.kind !== undefined;
  const position = words.filter((word, at) => !word.startsWith("-") && !isValue(at)).length;
  const all = Object.values(args);
  const last = all.at(-1);
  return all[position] ?? (last?.count === "one" || last?.count === "optional" ? undefined : last);
}

async function valuesOf(
  shell: CommandShell,
  { completes }: Kind<unknown>,
  typed: string,
  word: Word,
): Promise<string[]> {
  if (completes === undefined) return [];
  if (completes === "command") return namesOf(shell, typed);
  if (completes === "node") return nodesFrom(shell, typed, word);
  if (completes === "file") return filesFrom(word.text);
  return completes.filter((each) => each.startsWith(typed));
}

async function nodesFrom(shell: CommandShell, typed: string, { text }: Word): Promise<string[]> {
  const folder = text.slice(0, text.lastIndexOf("/") + 1);
  const start = text.slice(folder.length);
  const parent = shell.resolve(folder);
  const options = { timeoutMs: PATIENCE_MS };
  // Offer nothing if the client is disconnected or the parent does not exist.
  const names = await shell.zk.getChildren(parent, options).then(
    ({ children }) => children.filter((name) => name.startsWith(start)).sort(),
    () => [],
  );
  const [only] = names;
  if (names.length === 1 && only !== undefined) {
    const stat = await shell.zk.exists(shell.resolve(`${folder}${only}`), options).catch(() => null);
    return [written(`${folder}${only}`, typed, stat !== null && stat.numChildren > 0 ? "/" : " ")];
  }
  return names.map((name) => written(`${folder}${name}`, typed, ""));
}

/** Quotes a path with the quote character that the user typed, or as needed if the user typed none. */
function written(path: string, typed: string, end: "/" | " " | ""): string {
  const quote = /^["']/.exec(typed)?.[0];
  if (quote !== undefined && visible(path) === path)
    return end === " " ? `${quote}${path}${quote} ` : `${quote}${path}${end}`;
  const word = quoted(path);
  return word === path ? `${path}${end}` : word;
}

async function filesFrom(text: string): Promise<string[]> {
  const folder = text.slice(0, text.lastIndexOf("/") + 1);
  const entries = await readdir(folder === "" ? "." : folder, { withFileTypes: true }).catch(() => []);
  return entries
    .filter(({ name }) => name.startsWith(text.slice(folder.length)))
    .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? "/" : " "}`);
}

function commonStart(words: readonly string[]): string {
  const [first = "", ...others] = words;
  let length = first.length;
  for (const other of others) while (!other.startsWith(first.slice(0, length))) length--;
  return first.slice(0, length);
}
