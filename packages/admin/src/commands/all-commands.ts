import { clientCommands } from "./clients.ts";
import type { Command } from "./command.ts";
import { dataCommands } from "./data.ts";
import { ensembleCommands } from "./ensemble.ts";
import { fileCommands } from "./files.ts";
import { historyCommands } from "./history.ts";
import { statusCommands } from "./status.ts";
import { topCommand } from "./top.ts";

/** All admin commands. */
export const allCommands: readonly Command[] = [
  ...statusCommands,
  ...clientCommands,
  ...ensembleCommands,
  ...dataCommands,
  ...fileCommands,
  ...historyCommands,
  topCommand,
];

export const commandsByName: ReadonlyMap<string, Command> = new Map(
  allCommands.flatMap((command) => command.names.map((name) => [name, command] as const)),
);
