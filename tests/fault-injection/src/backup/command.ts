/** `vivarium backup` and `vivarium restore` as processes, and what their folders say of themselves. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { COMMAND } from "../server-process.ts";

export interface Run {
  readonly child: ChildProcess;
  /** Exit code or signal, and what it said. */
  readonly ended: Promise<{ readonly how: string; readonly said: string }>;
}

export function runVivarium(...words: string[]): Run {
  const child = spawn(process.execPath, [COMMAND, ...words], { stdio: ["ignore", "pipe", "pipe"] });
  let said = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      said += text;
    });
  }
  const ended = new Promise<{ how: string; said: string }>((resolve) => {
    child.on("close", (code, signal) => resolve({ how: signal ?? `exit code ${code}`, said }));
  });
  return { child, ended };
}

/** What a backup.json says. */
export interface Promised {
  readonly directory: string;
  /** Everything acknowledged before this time must be there. */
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

/** The newest backup in a folder; null: there is none yet. */
export function newestBackup(folder: string): Promised | null {
  const names = existsSync(folder) ? readdirSync(folder).sort().reverse() : [];
  const directory = names.map((name) => join(folder, name)).find((path) => existsSync(join(path, "backup.json")));
  if (directory === undefined) return null;
  const { checked, snapshot, logs } = manifestOf(directory);
  const last = Number(logs.at(-1)?.through ?? snapshot.zxid);
  return { directory, checkedMs: Date.parse(checked), first: Number(snapshot.wholeFrom), last };
}

const manifestOf = (directory: string) => JSON.parse(readFileSync(join(directory, "backup.json"), "utf8")) as Manifest;

/** Whether somebody was killed while writing there: it holds more than its manifests say. */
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
