import { spawnSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { removeStaleOutput, root } from "./setup.mjs";

/**
 * Matches the errors that only ask for a type annotation. Turning `noImplicitAny` off would also accept a missing
 * property of an object literal, and a module without types (TS7016).
 */
const IMPLICIT_ANY = /^.*: error TS(?!7016)70\d\d: .*implicitly has/;

function tsc(...args) {
  const program = join(root, "node_modules", "typescript", "bin", "tsc");
  return spawnSync(process.execPath, [program, ...args], { cwd: root, encoding: "utf8", maxBuffer: 2 ** 26 });
}

/** Type-checks the files of tsconfig.javascript.json against the current build output, and returns the errors. */
export function javaScriptTypeProblems() {
  // The old output of a renamed file would still satisfy its importers.
  removeStaleOutput();
  if (tsc("-b").status !== 0) return ["the TypeScript build failed; see `npm run check -- types`"];
  const { status, signal, stdout, stderr } = tsc("-p", "tsconfig.javascript.json", "--pretty", "false");
  // An error continues on indented lines.
  const errors = stdout.match(/^\S.*(\r?\n .*)*/gm) ?? [];
  if (status === null || (status !== 0 && errors.length === 0))
    return [`tsc exited with ${status ?? signal}: ${stderr}`];
  return errors.filter((error) => !IMPLICIT_ANY.test(error));
}
