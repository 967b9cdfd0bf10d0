/** How a command is written, made from its data: one line, and the whole help. */
import type { Command } from "../commands/command.ts";
import type { Argument, Flag } from "../commands/parameters.ts";

/** "dryRun" is written --dry-run. */
export const flagName = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

/** "get [-s] [-w] path" */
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

/** Everything about one command. */
export function helpOf(command: Command): string {
  const { does, flags, example, aliases = [] } = command;
  const rows = Object.entries(flags).map(([long, flag]) => {
    const { short, kind, doc } = flag;
    const dashes = [...(short === "" ? [] : [`-${short}`]), `--${flagName(long)}`].join(", ");
    return [`${dashes}${kind === undefined ? "" : ` ${kind.label}`}`, doc];
  });
  const width = Math.max(0, ...rows.map(([left = ""]) => left.length));
  const lines = [usageOf(command), "", does];
  if (rows.length > 0) lines.push("", ...rows.map(([left = "", doc]) => `  ${left.padEnd(width)}  ${doc}`));
  lines.push("", `for example: ${example}`);
  if (aliases.length > 0) lines.push(`the same as: ${aliases.join(", ")}`);
  return lines.join("\n");
}
