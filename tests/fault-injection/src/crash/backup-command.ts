/** Runs `vivarium` commands as child processes, and reads backup manifests. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { COMMAND } from "@vivarium/test-support/processes";

export interface Run {
  readonly child: ChildProcess;
  /** Resolves with the exit status ("exit code 0" or a signal name) and the output. */
  readonly ended: Promise<{ readonly status: string; readonly output: string }>;
}

export function runVivarium(...args: string[]): Run {
  const child = spawn(process.execPath, [COMMAND, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
  }
  const ended = new Promise<{ status: string; output: string }>((resolve) => {
    child.on("close", (code, signal) => resolve({ status: signal ?? `exit code ${code}`, output }));
  });
  return { child, ended };
}

/** The guarantees in a backup's manifest, backup.json. */
export interface BackupGuarantees {
  readonly directory: string;
  /** The backup must contain every write acknowledged before this time. */
  readonly checkedMs: number;
  /** The first and last transaction that can be restored. */
  readonly first: number;
  readonly last: number;
}

interface Manifest {
  checked: string;
  snapshot: { name: string; bytes: number; wholeFrom: string; zxid: string };
  logs: { name: string; bytes: number; through: string }[];
}

/** Returns the newest backup in a folder, or null if there is none. */
export function newestBackup(folder: string): BackupGuarantees | null {
  const names = existsSync(folder) ? readdirSync(folder).sort().reverse() : [];
  const directory = names.map((name) => join(folder, name)).find((path) => existsSync(join(path, "backup.json")));
  if (directory === undefined) return null;
  const { checked, snapshot, logs } = manifestOf(directory);
  const last = Number(logs.at(-1)?.through ?? snapshot.zxid);
  return { directory, checkedMs: Date.parse(checked), first: Number(snapshot.wholeFrom), last };
}

const manifestOf = (directory: string) => JSON.parse(readFileSync(join(directory, "backup.json"), "utf8")) as Manifest;

/** Returns whether a backup was interrupted, which leaves data that the manifests do not list. */
export function isInterrupted(folder: string): boolean {
  if (!existsSync(folder)) return false;
  const directories = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return directories.some(({ name }) => {
    const directory = join(folder, name);
    if (!existsSync(join(directory, "backup.json"))) return true;
    const { snapshot, logs } = manifestOf(directory);
    const sizes = new Map([snapshot, ...logs].map((file) => [file.name, file.bytes]));
    return readdirSync(directory).some(
      (file) => file !== "backup.json" && statSync(join(directory, file)).size !== sizes.get(file),
    );
  });
}
