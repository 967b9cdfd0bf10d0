import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { type RunOptions, run } from "../run.ts";

const program = fileURLToPath(new URL("../../bin/vivarium.js", import.meta.url));

/** Returns a function that runs `vivarium NAME ARGS…` in this process and resolves to its exit code. */
export function cliCommand(name: string) {
  return ({ args, ...streams }: Pick<RunOptions, "args" | "terminal" | "input" | "output">): Promise<number> =>
    run({ ...streams, args: [name, ...args], version: "0", program, startServer: () => assert.fail() });
}
