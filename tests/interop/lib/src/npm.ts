import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "./command.ts";
import { cached, interopDir } from "./paths.ts";

/** Installs the dependencies of a suite's `package.json` into the cache, and returns that directory. */
export async function npmEnvironment(suite: string): Promise<string> {
  const dir = cached(suite);
  const manifest = readFileSync(join(interopDir, suite, "package.json"), "utf8");
  const stamp = join(dir, "node_modules", ".installed");
  if (!existsSync(stamp) || readFileSync(stamp, "utf8") !== manifest) {
    writeFileSync(join(dir, "package.json"), manifest);
    await must("npm", ["install", "--no-audit", "--no-fund"], { cwd: dir });
    writeFileSync(stamp, manifest);
  }
  return dir;
}
