// Runs external tools, and installs them if they are missing.

import { spawn } from "node:child_process";
import { accessSync, constants, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string;
  /** The program is killed after this time. Default: 300,000. */
  readonly timeoutMs?: number;
}

export interface RunResult {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
  readonly timedOut: boolean;
}

/** Runs a program to its end. */
export function run(
  file: string,
  args: readonly string[],
  { cwd, env, input, timeoutMs = 300_000 }: RunOptions = {},
): Promise<RunResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(file, args, { cwd, env: env ?? process.env, stdio: ["pipe", "pipe", "pipe"] });
    let stdout = "";
    let stderr = "";
    let timedOut = false;
    const timer = setTimeout(() => {
      timedOut = true;
      child.kill("SIGKILL");
    }, timeoutMs);
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    child.stdin.on("error", () => {});
    child.stdin.end(input ?? "");
    child.on("error", (error) => {
      clearTimeout(timer);
      reject(error);
    });
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      resolve({ code, signal, stdout, stderr, timedOut });
    });
  });
}

/** Like `run`, but throws an error with the end of the program's output unless it exits with 0. */
export async function must(file: string, args: readonly string[], options?: RunOptions): Promise<RunResult> {
  const result = await run(file, args, options);
  if (result.code !== 0) {
    const tail = `${result.stdout}\n${result.stderr}`.trim().split("\n").slice(-25).join("\n");
    throw new Error(`${file} ${args.join(" ")} exited with ${result.code ?? result.signal}:\n${tail}`);
  }
  return result;
}

/** The full path of a program on PATH, or undefined. */
export function which(name: string): string | undefined {
  for (const dir of (process.env["PATH"] ?? "").split(delimiter)) {
    const file = join(dir, name);
    try {
      accessSync(file, constants.X_OK);
      return file;
    } catch {
      // Try the next directory.
    }
  }
  return undefined;
}

let aptUpdated = false;

/** Installs Debian packages. Without root or apt-get, it throws an error that lists the packages to install. */
export async function aptInstall(packages: readonly string[]): Promise<void> {
  if (which("apt-get") === undefined || process.getuid?.() !== 0) {
    throw new Error(`missing ${packages.join(", ")}: install them by hand (this needs root and apt-get)`);
  }
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  if (!aptUpdated) {
    console.log(`interop: apt-get update, install ${packages.join(" ")}`);
    await must("apt-get", ["update", "-q"], { env });
    aptUpdated = true;
  }
  await must("apt-get", ["install", "-y", "-q", "--no-install-recommends", ...packages], { env });
}

/** Downloads a Debian source package into a directory, independently of this machine's apt sources. */
export async function aptSource(name: string, dir: string): Promise<void> {
  if (which("apt-get") === undefined) throw new Error(`apt-get is required to download the source of ${name}`);
  mkdirSync(join(dir, "lists", "partial"), { recursive: true });
  const list = join(dir, "sources.list");
  writeFileSync(list, "deb-src http://deb.debian.org/debian bookworm main\n");
  const settings = {
    "Dir::Etc::sourcelist": list,
    "Dir::Etc::sourceparts": "/dev/null",
    "Dir::State::lists": join(dir, "lists"),
  };
  const options = ["-q", ...Object.entries(settings).flatMap(([key, value]) => ["-o", `${key}=${value}`])];
  await must("apt-get", [...options, "update"]);
  await must("apt-get", [...options, "source", "--download-only", name], { cwd: dir });
}

/** Installs `packages` if any of `programs` is missing. */
export async function needPrograms(programs: readonly string[], packages: readonly string[]): Promise<void> {
  const missing = programs.filter((name) => which(name) === undefined);
  if (missing.length > 0) await aptInstall(packages);
  for (const name of missing) {
    if (which(name) === undefined) throw new Error(`${name} is still missing after installing ${packages.join(", ")}`);
  }
}

// cspell:ignore dumpversion
/** The oldest supported release of each toolchain. Debian's packages are older, so the suites do not install them. */
const TOOLCHAINS = {
  cargo: { title: "Rust", version: "1.100", flag: "--version" },
  gcc: { title: "GCC", version: "16", flag: "-dumpversion" },
  go: { title: "Go", version: "1.27", flag: "version" },
  java: { title: "JDK", version: "25", flag: "--version" },
  mvn: { title: "Maven", version: "3.10", flag: "--version" },
  // As in .python-version: chdb-core, which the keeper suite needs, has no build for Python 3.15.
  python3: { title: "Python", version: "3.14", flag: "--version" },
};

/** Returns the version of `program`. Throws an error that says what to install, unless it is on PATH and recent enough. */
export async function needToolchain(program: keyof typeof TOOLCHAINS): Promise<string> {
  const { title, version, flag } = TOOLCHAINS[program];
  const advice = `install ${title} ${version} or later`;
  if (which(program) === undefined) throw new Error(`${program} is not on PATH: ${advice}`);
  const found = /\d+(\.\d+)*/.exec((await must(program, [flag])).stdout)?.[0] ?? "0";
  if (found.localeCompare(version, "en", { numeric: true }) < 0) throw new Error(`found ${title} ${found}: ${advice}`);
  return found;
}

/** Installs `packages` if any of `files`, such as headers and libraries, is missing. */
export async function needFiles(files: readonly string[], packages: readonly string[]): Promise<void> {
  if (!files.every((file) => existsSync(file))) await aptInstall(packages);
}

/**
 * Installs the Debian package named `program` if needed, and checks that it has the version that the results will
 * report.
 */
export async function needVersion(program: string, version: string): Promise<void> {
  await needPrograms([program], [program]);
  const output = (await must("dpkg-query", ["--show", program])).stdout.trim();
  if (!output.includes(version))
    throw new Error(`found ${output}: install ${version}, or exclude this system with --only`);
}
