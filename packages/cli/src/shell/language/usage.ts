import type { Command } from "../commands/command.ts";
import type { Argument, Flag } from "../commands/parameters.ts";

const HELP_WIDTH = 80;

/** Converts a property name such as "dryRun" to its flag name, "dry-run". */
export const flagName = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

/** Returns a one-line synopsis, such as "get [-s] [-w] path". */
export function usageOf(command: Command): string {
  return [command.name, ...parametersOf(command)].join(" ");
}

function parametersOf({ flags, args }: Command): string[] {
  const options = Object.entries(flags).map(([long, flag]) => `[${flagText(long, flag)}]`);
  return [...options, ...Object.entries(args).map(argumentText)];
}

const flagText = (long: string, { short, kind }: Flag): string =>
  `${short === "" ? `--${flagName(long)}` : `-${short}`}${kind === undefined ? "" : ` ${kind.label}`}`;

function argumentText([name, { count }]: [string, Argument]): string {
  switch (count) {
    case "one":
      return name;
    case "optional":
      return `[${name}]`;
    default:
      return `${name} ...`;
  }
}

/** Appends words to `prefix`, and wraps them at the width of the help. Further lines start below the first word. */
function wrap(prefix: string, [first = "", ...words]: readonly string[]): string {
  const lines: string[] = [];
  let line = `${prefix}${first}`;
  for (const word of words) {
    if (line.length + 1 + word.length <= HELP_WIDTH) {
      line += ` ${word}`;
    } else {
      lines.push(line);
      line = `${" ".repeat(prefix.length)}${word}`;
    }
  }
  return [...lines, line.trimEnd()].join("\n");
}

/** Returns a command's row in the list of all commands: its name and the first sentence of its description. */
export function summaryOf({ name, description }: Command, nameWidth: number): string {
  const [sentence = ""] = description.split(/(?<=\.) /);
  return wrap(`  ${name.padEnd(nameWidth)}  `, sentence.split(" "));
}

/** Returns the full help for one command. */
export function helpOf(command: Command): string {
  const { description, flags, example, aliases = [] } = command;
  const rows = Object.entries(flags).map(([long, flag]) => {
    const { short, kind, doc } = flag;
    const dashes = [...(short === "" ? [] : [`-${short}`]), `--${flagName(long)}`].join(", ");
    return [`${dashes}${kind === undefined ? "" : ` ${kind.label}`}`, doc];
  });
  const width = Math.max(0, ...rows.map(([left = ""]) => left.length));
  const lines = [wrap(`${command.name} `, parametersOf(command)), "", wrap("", description.split(" "))];
  if (rows.length > 0) lines.push("");
  for (const [left = "", doc = ""] of rows) lines.push(wrap(`  ${left.padEnd(width)}  `, doc.split(" ")));
  lines.push("", `example: ${example}`);
  if (aliases.length > 0) lines.push(`aliases: ${aliases.join(", ")}`);
  return lines.join("\n");
}
