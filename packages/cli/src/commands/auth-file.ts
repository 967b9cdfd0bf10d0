// Who the operator is, for commands that want it: in a file or the environment, because everybody on a machine can read
// command lines.

import { readFileSync } from "node:fs";
import { UsageError } from "../command-line.ts";

/** "super:PASSWORD", as the scheme digest has it: the first line of the file, or VIVARIUM_AUTH. @throws UsageError */
export function readAuth(file: string | undefined): string | undefined {
  try {
    const text = file === undefined ? process.env["VIVARIUM_AUTH"] : readFileSync(file, "utf8");
    return text?.split(/\r?\n/, 1)[0];
  } catch (error) {
    throw new UsageError(`--auth-file: ${(error as Error).message}.`);
  }
}
