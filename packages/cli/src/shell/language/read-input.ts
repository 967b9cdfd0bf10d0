import { nearestName } from "@vivarium/core/base";
import type { Command } from "../commands/command.ts";
import { type Argument, booleanValue, type Flag, type PathResolver } from "../commands/parameters.ts";
import { ShellUsageError } from "./shell-usage-error.ts";
import { flagName, usageOf } from "./usage.ts";
import { ZKCLI_COMMANDS } from "./zkcli-commands.ts";

export interface ParsedInput {
  readonly values: Readonly<Record<string, unknown>>;
  /** Extra arguments that the command does not accept. */
  readonly unused: readonly string[];
}

/** Whether this is a flag that every command accepts, anywhere before `--` or the name of a program. */
export const isGlobalFlag = (arg: string): boolean => arg === "--json" || arg === "--yes";

/**
 * Parses a command's arguments according to its definition. Flags can appear anywhere before `--`, in zkCli style (`-s
 * -w`, `-sw`, `-t 300`, `-t300`, `-add x`) or GNU style (`--ttl 300`, `--ttl=300`).
 *
 * @param name the name or alias by which the command was called
 * @throws ShellUsageError if the arguments are invalid
 */
export function readInput(
  command: Command,
  tokens: readonly string[],
  resolver: PathResolver,
  name = command.name,
): ParsedInput {
  const isZkCli = ZKCLI_COMMANDS.has(name);
  const { values, rest } = readFlags(command, tokens, resolver, isZkCli);
  const extra = readArguments(command, { values, rest, resolver });
  // zkCli ignores what follows an ACL, so `setAcl /a ACL true` must not become recursive as it does in zk-shell.
  if (isZkCli && values["acl"] !== undefined) return { values, unused: extra };
  return { values, unused: readSwitches(command, { values, rest: extra, resolver }) };
}

/**
 * Returns the number of tokens at the end that are the command line of another program.
 *
 * @throws ShellUsageError if the flags before them are invalid
 */
export function programLength(command: Command, tokens: readonly string[]): number {
  const start = Object.values(command.args).findIndex(({ count }) => count === "verbatim");
  if (start === -1) return 0;
  const { rest } = readFlags(command, tokens, { resolve: (token: string) => token }, false);
  return command.runsProgram?.(rest) === false ? 0 : rest.slice(start).length;
}

function readFlags(command: Command, tokens: readonly string[], resolver: PathResolver, isZkCli: boolean) {
  const values: Record<string, unknown> = {};
  for (const [name, { kind }] of Object.entries(command.flags)) values[name] = kind === undefined ? false : undefined;
  const rest: string[] = [];
  // Flags after the start of a nested command belong to that command.
  const nestedCommandIndex = Object.values(command.args).findIndex(({ count }) => count === "verbatim");
  const remaining = [...tokens];
  for (let token = remaining.shift(); token !== undefined; token = remaining.shift()) {
    if (token === "--") {
      rest.push(...remaining);
      break;
    }
    if (isZkCli && /^-\d/.test(token)) {
      throw usageError(command, `unknown option ${token}. Put -- before an argument that starts with a dash`);
    }
    if (!/^-[^\d]/.test(token)) {
      rest.push(token);
      if (rest.length <= nestedCommandIndex || nestedCommandIndex === -1) continue;
      rest.push(...remaining);
      break;
    }
    for (const { name, flag, inline } of flagsOf(command, token)) {
      if (flag.kind === undefined) {
        values[name] = true;
        continue;
      }
      const text = inline ?? remaining.shift();
      // With an empty variable, `--under $ROOT --dry-run` must not take the next option as the value.
      if (text === undefined || (inline === undefined && isFlagOf(command, text)))
        throw usageError(command, `${token} needs a value`);
      const value = flag.kind.read(text, resolver);
      // zkCli's commands use the first value of a repeated option.
      if (values[name] === undefined || flag.isRepeatable === true) values[name] = value;
      else if (!isZkCli) throw usageError(command, `--${flagName(name)} was given more than once`);
    }
  }
  return { values, rest };
}

function isFlagOf({ flags }: Command, token: string): boolean {
  return Object.entries(flags).some(
    ([name, { short }]) => token === `--${flagName(name)}` || (short !== "" && token === `-${short}`),
  );
}

interface FlagMatch {
  readonly name: string;
  readonly flag: Flag;
  /** A value attached to the flag, as in `-t300` or `--ttl=300`. */
  readonly inline?: string | undefined;
}

function flagsOf(command: Command, token: string): FlagMatch[] {
  const flags = Object.entries(command.flags);
  const [typedName = "", ...values] = token.replace(/^--?/, "").split("=");
  const inline = values.length === 0 ? undefined : values.join("=");
  const exactMatch = flags.find(
    ([name, { short }]) =>
      typedName === flagName(name) || (short !== "" && typedName === short && !token.startsWith("--")),
  );
  if (exactMatch !== undefined) {
    if (exactMatch[1].kind === undefined && inline !== undefined)
      throw usageError(command, `${token.split("=")[0]} takes no value`);
    return [{ name: exactMatch[0], flag: exactMatch[1], inline }];
  }
  const matches: FlagMatch[] = [];
  if (!token.startsWith("--")) {
    for (let at = 1; at < token.length; at++) {
      const flag = flags.find(([, { short }]) => short === token[at]);
      if (flag === undefined) break;
      const takesRest = flag[1].kind !== undefined && at + 1 < token.length;
      matches.push({ name: flag[0], flag: flag[1], inline: takesRest ? token.slice(at + 1) : undefined });
      if (takesRest || at + 1 === token.length) return matches;
    }
  }
  const nearest = nearestName(
    typedName,
    flags.map(([name]) => flagName(name)),
  );
  throw usageError(command, `unknown option ${token}${nearest === undefined ? "" : `, did you mean --${nearest}?`}`);
}

interface ParseState {
  readonly values: Record<string, unknown>;
  readonly rest: readonly string[];
  readonly resolver: PathResolver;
}

/** Assigns tokens to the positional arguments. Returns the remaining tokens. */
function readArguments(command: Command, { values, rest, resolver }: ParseState): string[] {
  const remaining = [...rest];
  const args = Object.entries(command.args);
  for (const [at, [name, argument]] of args.entries()) {
    const requiredAfter = args.slice(at + 1).filter(([, { count }]) => count === "one" || count === "some").length;
    const taken = remaining.splice(
      0,
      remaining.length > requiredAfter || argument.count === "one" ? tokenCountFor(argument, remaining) : 0,
    );
    const read = taken.map((token) => (argument.count === "verbatim" ? token : argument.kind.read(token, resolver)));
    const isMissing = read.length === 0 && (argument.count === "one" || argument.count === "some");
    if (isMissing) throw usageError(command, `missing argument: ${name}`);
    values[name] = argument.count === "one" || argument.count === "optional" ? read[0] : read;
  }
  return remaining;
}

/** Assigns tokens to zk-shell's trailing switches. Returns the remaining tokens. */
function readSwitches(command: Command, { values, rest, resolver }: ParseState): string[] {
  const remaining = [...rest];
  const switches = [...(command.switches ?? [])];
  for (let token = remaining[0]; token !== undefined; token = remaining[0]) {
    const next = switches.shift();
    // zk-shell names switches in snake case: show_matches=true.
    const [, label, text = token] = /^(\w+)=(.*)$/s.exec(token) ?? [];
    const name = label?.replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase()) ?? next;
    if (name === undefined || command.switches?.includes(name) !== true) break;
    const kind = command.flags[name]?.kind ?? booleanValue;
    if (kind.accepts?.(text) === false) break;
    values[name] = kind.read(text, resolver);
    remaining.shift();
  }
  return remaining;
}

function tokenCountFor({ count, kind }: Argument, remaining: readonly string[]): number {
  if (count === "one") return 1;
  if (count !== "optional") return remaining.length;
  const [token] = remaining;
  return token === undefined || kind.accepts?.(token) === false ? 0 : 1;
}

function usageError(command: Command, problem: string): ShellUsageError {
  return new ShellUsageError(
    `${command.name}: ${problem}${problem.endsWith("?") ? "" : "."}\nusage: ${usageOf(command)}\nexample: ${command.example}`,
  );
}
