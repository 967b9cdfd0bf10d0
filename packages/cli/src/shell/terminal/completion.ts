import { readdir } from "node:fs/promises";
import { type ChildListing, childPath } from "@vivarium/client";
import { parentOf } from "@vivarium/core/protocol";
import type { Command } from "../commands/command.ts";
import type { Argument, ArgumentType } from "../commands/parameters.ts";
import { escapeForTerminal, quoted, type Token, tokenize } from "../language/tokens.ts";
import { flagName } from "../language/usage.ts";
import type { CommandShell } from "../shell.ts";

/** Maximum number of completions to show. Longer lists are slow to draw and hard to use. */
const MAX_COMPLETIONS = 200;
/** Timeout for the requests that fetch node names. */
const LOOKUP_TIMEOUT_MS = 2000;

/**
 * Completes the last token of a line with commands, flags, nodes, files or fixed values. Returns the candidates and the
 * token as it was typed.
 */
export async function complete(shell: CommandShell, line: string): Promise<[candidates: string[], word: string]> {
  const tokens = tokenize(line);
  const last = tokens.at(-1);
  const isNew = last === undefined || (/[ \t-\r]$/.test(line) && !last.isUnterminated);
  const token: Token = isNew ? { text: "", start: line.length, isUnterminated: false } : last;
  const typed = line.slice(token.start);
  const before = (isNew ? tokens : tokens.slice(0, -1)).map(({ text }) => text);
  const allCandidates = await candidates(shell, before, typed, token);
  const matching = allCandidates.filter((text) => text.startsWith(typed));
  const shown = matching.length > 0 ? matching : allCandidates;
  if (shown.length <= MAX_COMPLETIONS) return [shown, typed];
  const common = commonPrefix(shown);
  if (common.length > typed.length) return [[common], typed];
  return [
    [...shown.slice(0, MAX_COMPLETIONS), `… ${(shown.length - MAX_COMPLETIONS).toLocaleString("en")} more`],
    typed,
  ];
}

async function candidates(
  shell: CommandShell,
  before: readonly string[],
  typed: string,
  token: Token,
): Promise<string[]> {
  const [name, ...rest] = before;
  if (name === undefined) return namesOf(shell, typed);
  const command = shell.commands.get(name);
  if (command === undefined) return [];
  if (typed.startsWith("-")) return flagsOf(command);
  const argument = argumentAt(command, rest);
  return argument === undefined ? [] : valuesOf(shell, argument.kind, typed, token);
}

/** Returns the command names that start with `typed`. Aliases are offered only if no name matches. */
function namesOf(shell: CommandShell, typed: string): string[] {
  const spellings = [...shell.commands.keys()].filter((spelling) => spelling.startsWith(typed));
  const names = spellings.filter((spelling) => shell.find(spelling).name === spelling);
  return (names.length > 0 ? names : spellings).map((name) => `${name} `);
}

const flagsOf = ({ flags }: Command): string[] =>
  Object.entries(flags).flatMap(([name, { short }]) => [...(short === "" ? [] : [`-${short}`]), `--${flagName(name)}`]);

/** Determines what the next token is: the value of a flag, or a positional argument. */
function argumentAt({ args, flags }: Command, tokens: readonly string[]): Argument | undefined {
  const flagOf = (token: string | undefined) =>
    Object.entries(flags).find(([name, { short }]) => token === `--${flagName(name)}` || token === `-${short}`)?.[1];
  const value = flagOf(tokens.at(-1))?.kind;
  if (value !== undefined) return { kind: value, count: "one" };
  const isValue = (at: number): boolean => flagOf(tokens[at - 1])?.kind !== undefined;
  const position = tokens.filter((token, at) => !token.startsWith("-") && !isValue(at)).length;
  const all = Object.values(args);
  const last = all.at(-1);
  return all[position] ?? (last?.count === "one" || last?.count === "optional" ? undefined : last);
}

async function valuesOf(
  shell: CommandShell,
  { completes }: ArgumentType<unknown>,
  typed: string,
  token: Token,
): Promise<string[]> {
  if (completes === undefined) return [];
  if (completes === "command") return namesOf(shell, typed);
  if (completes === "node") return nodesFrom(shell, typed, token);
  if (completes === "file") return filesFrom(token.text);
  return completes.filter((text) => text.startsWith(typed));
}

async function nodesFrom(shell: CommandShell, typed: string, { text }: Token): Promise<string[]> {
  const folder = text.slice(0, text.lastIndexOf("/") + 1);
  const start = text.slice(folder.length);
  const options = { timeoutMs: LOOKUP_TIMEOUT_MS };
  let parent: string;
  let names: string[];
  try {
    // The added name makes the folder a complete path.
    parent = parentOf(shell.resolve(`${folder}name`));
    names = await namesStartingWith(shell.zk.listChildren(parent, options), start);
  } catch {
    // Offer nothing if the client is disconnected, or the parent is invalid or does not exist.
    return [];
  }
  const [only] = names;
  if (names.length === 1 && only !== undefined) {
    const stat = await shell.zk.exists(childPath(parent, only), options).catch(() => null);
    return [quoteCompletion(`${folder}${only}`, typed, stat !== null && stat.numChildren > 0 ? "" : " ")];
  }
  return names.map((name) => quoteCompletion(`${folder}${name}`, typed, ""));
}

async function namesStartingWith(listing: ChildListing, prefix: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { children } of listing.pages()) {
    for (const name of children) if (name.startsWith(prefix)) names.push(name);
  }
  return names.sort();
}

/** Quotes a path with the quote character that the user typed, or as needed if the user typed none. */
function quoteCompletion(path: string, typed: string, end: " " | ""): string {
  const quote = /^["']/.exec(typed)?.[0];
  if (quote !== undefined && escapeForTerminal(path) === path)
    return end === " " ? `${quote}${path}${quote} ` : `${quote}${path}${end}`;
  const token = quoted(path);
  return token === path ? `${path}${end}` : token;
}

async function filesFrom(text: string): Promise<string[]> {
  const folder = text.slice(0, text.lastIndexOf("/") + 1);
  const entries = await readdir(folder === "" ? "." : folder, { withFileTypes: true }).catch(() => []);
  return entries
    .filter(({ name }) => name.startsWith(text.slice(folder.length)))
    .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? "/" : " "}`);
}

function commonPrefix(tokens: readonly string[]): string {
  const [first = "", ...others] = tokens;
  let length = first.length;
  for (const other of others) while (!other.startsWith(first.slice(0, length))) length--;
  return first.slice(0, length);
}
