/** All commands, in the order in which the help lists them. */

import { access } from "./access.ts";
import { bench } from "./bench.ts";
import type { Command } from "./command.ts";
import { composing } from "./composing.ts";
import { conf } from "./conf.ts";
import { copying } from "./copying.ts";
import { declaring } from "./declaring.ts";
import { ensemble } from "./ensemble.ts";
import { files } from "./files.ts";
import { jsonNodes } from "./json-nodes.ts";
import { jsonSurveys } from "./json-surveys.ts";
import { programs } from "./programs.ts";
import { quotas } from "./quotas.ts";
import { reading } from "./reading.ts";
import { servers } from "./servers.ts";
import { sessions } from "./sessions.ts";
import { shellItself } from "./shell-itself.ts";
import { trees } from "./trees.ts";
import { watching } from "./watching.ts";
import { writing } from "./writing.ts";

export const commands: readonly Command[] = [
  ...reading,
  ...writing,
  ...composing,
  ...trees,
  ...copying,
  ...declaring,
  ...jsonNodes,
  ...jsonSurveys,
  ...watching,
  ...access,
  ...quotas,
  ...ensemble,
  ...servers,
  ...sessions,
  bench,
  ...programs,
  ...files,
  ...shellItself,
  conf,
];
