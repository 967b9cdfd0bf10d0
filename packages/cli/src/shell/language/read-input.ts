import { nearestName } from "@vivarium/core/base";
import type { Command } from "../commands/command.ts";
import { type Argument, type Flag, type Place, truth } from "../commands/parameters.ts";
import { flagName, usageOf } from "./usage.ts";
import { UsageError } from "./usage-error.ts";

export interface ReadInput {
  readonly values: Readonly<Record<string, unknown>>;
  /** Extra arguments that the command does not accept. */
  readonly unused: readonly string[];
}

/**
 * Parses a command's arguments according to its definition. Flags can appear anywhere before `--`, in zkCli style (`-s
 * -w`, `-sw`, `-t 300`, `-t300`, `-add x`) or GNU style (`--ttl 300`, `--ttl=300`).
 *
 * @throws UsageError if the arguments are invalid
 */
export function readInput(command: Command, words: readonly string[], place: Place): ReadInput {
  const { values, rest } = readFlags(command, words, place);
  return { values, unused: readArguments(command, { values, rest, place }) };
}

function readFlags(command: Command, words: readonly string[], place: Place) {
  const values: Record<string, unknown> = {};
  for (const [name, { kind }] of Object.entries(command.flags)) values[name] = kind === undefined ? false : undefined;
  const rest: string[] = [];
  // Flags after the start of a nested command belong to that command.
  const ownWords = Object.values(command.args).findIndex(({ count }) => count === "verbatim");
  const left = [...words];
  for (let word = left.shift(); word !== undefined; word = left.shift()) {
    if (word === "--") {
      rest.push(...left);
      break;
    }
    if (!/^-[^\d]/.test(word)) {
      rest.push(word);
      if (rest.length <= ownWords || ownWords === -1) continue;
      rest.push(...left);
      break;
    }
    for (const { name, flag, inline } of flagsOf(command, word)) {
      if (flag.kind === undefined) {
        values[name] = true;
        continue;
      }
      const text = inline ?? left.shift();
      if (text === undefined) throw wrong(command, `${word} needs a value`);
      values[name] = flag.kind.read(text, place);
    }
  }
  return { values, rest };
}

interface Found {
  readonly name: string;
  readonly flag: Flag;
  /** A value attached to the flag, as in `-t300` or `--ttl=300`. */
  readonly inline?: string | undefined;
}

function flagsOf(command: Command, word: string): Found[] {
  const flags = Object.entries(command.flags);
  const [written = "", ...values] = word.replace(/^--?/, "").split("=");
  const inline = values.length === 0 ? undefined : values.join("=");
  const whole = flags.find(([name, { short }]) => written === flagName(name) || written === short);
  if (whole !== undefined) {
    if (whole[1].kind === undefined && inline !== undefined)
      throw wrong(command, `${word.split("=")[0]} takes no value`);
    return [{ name: whole[0], flag: whole[1], inline }];
  }
  const found: Found[] = [];
  if (!word.startsWith("--")) {
    for (let at = 1; at < word.length; at++) {
      const flag = flags.find(([, { short }]) => short === word[at]);
      if (flag === undefined) break;
      const takesRest = flag[1].kind !== undefined && at + 1 < word.length;
      found.push({ name: flag[0], flag: flag[1], inline: takesRest ? word.slice(at + 1) : undefined });
      if (takesRest || at + 1 === word.length) return found;
    }
  }
  const nearest = nearestName(
    written,
    flags.map(([name]) => flagName(name)),
  );
  throw wrong(command, `unknown option ${word}${nearest === undefined ? "" : `, did you mean --${nearest}?`}`);
}

interface Reading {
  readonly values: Record<string, unknown>;
  readonly rest: readonly string[];
  readonly place: Place;
}

/** Assigns tokens to the positional arguments and then to the switches. Returns the remaining tokens. */
function readArguments(command: Command, { values, rest, place }: Reading): string[] {
  const left = [...rest];
  const args = Object.entries(command.args);
  for (const [at, [name, argument]] of args.entries()) {
    const owed = args.slice(at + 1).filter(([, { count }]) => count === "one" || count === "some").length;
    const taken = left.splice(0, left.length > owed || argument.count === "one" ? wordsFor(argument, left) : 0);
    const read = taken.map((word) => (argument.count === "verbatim" ? word : argument.kind.read(word, place)));
    const isMissing = read.length === 0 && (argument.count === "one" || argument.count === "some");
    if (isMissing) throw wrong(command, `missing argument: ${name}`);
    values[name] = argument.count === "one" || argument.count === "optional" ? read[0] : read;
  }
  const switches = [...(command.switches ?? [])];
  for (let word = left[0]; word !== undefined; word = left[0]) {
    const next = switches.shift();
    // zk-shell names switches in snake case: show_matches=true.
    const [, label, text = word] = /^(\w+)=(.*)$/s.exec(word) ?? [];
    const name = label?.replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase()) ?? next;
    if (name === undefined || !Object.hasOwn(command.flags, name)) break;
    const kind = command.flags[name]?.kind ?? truth;
    if (kind.fits?.(text) === false) break;
    values[name] = kind.read(text, place);
    left.shift();
  }
  return left;
}

function wordsFor({ count, kind }: Argument, left: readonly string[]): number {
  if (count === "one") return 1;
  if (count !== "optional") return left.length;
  const [word] = left;
  return word === undefined || kind.fits?.(word) === false ? 0 : 1;
}

function wrong(command: Command, problem: string): UsageError {
  return new UsageError(
    `${command.name}: ${problem}${problem.endsWith("?") ? "" : "."}\nusage: ${usageOf(command)}\nexample: ${command.example}`,
  );
}
