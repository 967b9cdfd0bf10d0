import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must, needToolchain } from "./command.ts";
import { cached } from "./paths.ts";

interface PipOptions {
  readonly pipFlags?: readonly string[];
  /** The interpreter, for a package that does not run on the supported release of Python. Default: `python3`. */
  readonly python?: string;
}

/** Installs a command-line tool from PyPI, and returns the program's path. */
export async function pipProgram(name: string, version: string, options?: PipOptions): Promise<string> {
  return join(await pipEnvironment(name, version, options), "bin", name);
}

/** Installs a package from PyPI into its own virtual environment in the cache, and returns that directory. */
export async function pipEnvironment(
  name: string,
  version: string,
  { pipFlags = [], python }: PipOptions = {},
): Promise<string> {
  const interpreter = python ?? (await needToolchain("python3"));
  const venv = cached(`${name}-${version}`);
  const stamp = join(venv, "installed");
  // A virtual environment contains absolute paths, so it must be reinstalled if the cache has moved.
  const expected = `${version} ${interpreter} ${venv}`;
  if (!existsSync(stamp) || readFileSync(stamp, "utf8") !== expected) {
    console.log(`interop: fetching ${name} with pip`);
    await must(python ?? "python3", ["-m", "venv", "--clear", venv]);
    await must(join(venv, "bin", "python"), ["-m", "pip", "install", "-q", ...pipFlags, `${name}==${version}`]);
    writeFileSync(stamp, expected);
  }
  return venv;
}
