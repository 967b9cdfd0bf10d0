import type { Command } from "../commands/command.ts";
import type { Argument, Flag } from "../commands/parameters.ts";

/** Converts a property name such as "dryRun" to its flag name, "dry-run". */
export const flagName = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

/** Returns a one-line synopsis, such as "get [-s] [-w] path". */
export function usageOf({ name, flags, args }: Command): string {
  const options = Object.entries(flags).map(([long, flag]) => `[${flagText(long, flag)}]`);
  return [name, ...options, ...Object.entries(args).map(argumentText)].join(" ");
}

const flagText = (long: string, { short, kind }: Flag): string =>
  `${short === "" ? `--${flagName(long)}` : `-${short}`}${kind === undefined ? "" : ` ${kind.label}`}`;

function argumentText([name, { count }]: [string, Argument]): string {
  switch (count) {
    case "one":
      return name;
    case "optional":
      return `[${name}]`;
    case "any":
      return `[${name} ...]`;
    default:
      return `${name} ...`;
  }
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
  const lines = [usageOf(command), "", description];
  if (rows.length > 0) lines.push("", ...rows.map(([left = "", doc]) => `  ${left.padEnd(width)}  ${doc}`));
  lines.push("", `example: ${example}`);
  if (aliases.length > 0) lines.push(`aliases: ${aliases.join(", ")}`);
  return lines.join("\n");
}
