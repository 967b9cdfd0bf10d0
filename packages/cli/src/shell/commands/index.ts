import { access } from "./access.ts";
import { builtins } from "./builtins.ts";
import type { Command } from "./command.ts";
import { copying } from "./copying.ts";
import { ensemble } from "./ensemble.ts";
import { files } from "./files.ts";
import { importExport } from "./import-export.ts";
import { programs } from "./programs.ts";
import { quotas } from "./quotas.ts";
import { reading } from "./reading.ts";
import { servers } from "./servers.ts";
import { sessions } from "./sessions.ts";
import { transactions } from "./transactions.ts";
import { trees } from "./trees.ts";
import { watching } from "./watching.ts";
import { writing } from "./writing.ts";

/** All commands, in the order in which the help lists them. */
export const commands: readonly Command[] = [
  ...reading,
  ...writing,
  ...transactions,
  ...trees,
  ...copying,
  ...importExport,
  ...watching,
  ...access,
  ...quotas,
  ...ensemble,
  ...servers,
  ...sessions,
  ...programs,
  ...files,
  ...builtins,
];
