// The previous release of Vivarium, built from this repository's history.

import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { cached, repoDir } from "../lib/src/paths.ts";

export const PREVIOUS_RELEASE = { version: "1.0.0", commit: "fc64f51e" };

/**
 * Builds the previous release with its own dependencies.
 * @returns its directory
 * @throws Error if this clone does not have the commit
 */
export function previousCheckout() {
  const { commit } = PREVIOUS_RELEASE;
  const checkout = cached(`vivarium-${commit}`);
  const built = join(checkout, "built");
  if (existsSync(built)) return checkout;
  const archive = join(checkout, "sources.tar");
  try {
    execFileSync("git", ["archive", "--output", archive, commit], { cwd: repoDir, stdio: "pipe" });
  } catch (cause) {
    const advice = "The test needs a Git clone with its history. In a shallow clone, run: git fetch --unshallow";
    throw new Error(`cannot read commit ${commit}. ${advice}`, { cause });
  }
  execFileSync("tar", ["-xf", archive], { cwd: checkout });
  execFileSync("npm", ["run", "build"], { cwd: checkout, stdio: "inherit", env: { ...process.env, NODE_OPTIONS: "" } });
  writeFileSync(built, "");
  return checkout;
}

/** Returns the URL of the previous release's `@vivarium/client`. */
export const previousClientUrl = () =>
  pathToFileURL(join(previousCheckout(), "packages", "client", "dist", "index.js")).href;
