import { createReadStream } from "node:fs";
import { mkdir, mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { FileMode, NodeDisk } from "@vivarium/core/runtime";
import {
  applyRetention,
  BackupError,
  BackupFolder,
  type Retention,
  rangeOf,
  takeBackup,
} from "@vivarium/server/internal/backup";
import { retention } from "@vivarium/server/internal/config";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";
import { readAuth } from "../client-options.ts";
import { describeFailure } from "../server/start-failure.ts";
import { readKey, readOrigin } from "./locations.ts";
import { verifyBackups } from "./verify-backups.ts";

interface TakeBackupPlan {
  readonly action: "take";
  readonly from: string;
  /** A folder, or "-" for standard output. */
  readonly to: string;
  readonly isFull: boolean;
  readonly retention: Retention | undefined;
  readonly auth: string | undefined;
}

type FolderAction =
  | { readonly action: "list" }
  | { readonly action: "verify"; readonly maxAgeMs: number | undefined }
  | { readonly action: "purge"; readonly retention: Retention };

type Plan = (TakeBackupPlan | (FolderAction & { readonly folder: string })) & { readonly keyFile: string | undefined };

/** `vivarium backup`: takes a full or incremental backup, or verifies, lists or purges existing backups. */
export async function backupCommand({ line, terminal, output = process.stdout }: Invocation): Promise<ExitCode> {
  const plan = readPlan(line);
  const progress = new ProgressLine(terminal);
  try {
    const key = await readKey(plan.keyFile);
    const folderAt = (path: string) => new BackupFolder({ disk: new NodeDisk(), path, key });
    if (plan.action === "take" && plan.to === "-") return await takeToStream(plan, folderAt, progress, output);
    if (plan.action === "take") return await takeToFolder(plan, folderAt(plan.to), progress);
    const folder = folderAt(plan.folder);
    if (plan.action === "purge") return await purge(folder, plan.retention, progress);
    if (plan.action === "list") return await list(folder, terminal, progress);
    return await verifyBackups(folder, plan.maxAgeMs, terminal, progress);
  } catch (error) {
    if (plan.action !== "verify") return reportError("backup", error, progress);
    reportError("backup verify: could not check", error, progress);
    return ExitCode.couldNotCheck;
  }
}

/** Prints an expected error and returns its exit code. Rethrows any other error, because it indicates a bug. */
export function reportError(command: string, error: unknown, progress: ProgressLine): ExitCode {
  if (error instanceof BackupError) {
    progress.note(`vivarium ${command}: ${error.message}`);
    return ExitCode.unexpected;
  }
  const { exitCode, lines, expected } = describeFailure(error);
  if (!expected && (error as NodeJS.ErrnoException).code === undefined) throw error;
  for (const line of lines) progress.note(`vivarium ${command}: ${line}`);
  return exitCode;
}

function readPlan(line: CommandLine): Plan {
  const [, action] = line.command;
  const [operand = ""] = line.operands;
  const keyFile = line.value("key-file");
  const retention = readRetention(line.value("keep"));
  if (action === "verify" || action === "list" || action === "purge") {
    const common = { folder: operand, keyFile };
    if (action === "list") return { action, ...common };
    if (action === "verify") return { action, maxAgeMs: readAgeMs(line.value("max-age")), ...common };
    if (retention === undefined) throw new UsageError("purge requires --keep N or --keep Nd.");
    return { action, retention, ...common };
  }
  const to = line.value("to");
  if (to === undefined) throw new UsageError("--to FOLDER is required.");
  const auth = readAuth(line.value("auth-file"));
  return { action: "take", from: operand, to, isFull: line.has("full"), retention, auth, keyFile };
}

function readRetention(text: string | undefined): Retention | undefined {
  if (text === undefined) return undefined;
  const parsed = retention.parse(text);
  if ("problem" in parsed) throw new UsageError(`--keep ${text}: expected ${parsed.problem}.`);
  return parsed.value;
}

const MS_BY_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

function readAgeMs(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?)([a-z]+)$/.exec(text) ?? [];
  const unitMs = MS_BY_UNIT[unit];
  if (typeof unitMs !== "number")
    throw new UsageError(`--max-age ${text}: expected a number and a unit, such as 90s, 15m, 6h or 2d.`);
  return Number(number) * unitMs;
}

async function takeToFolder(plan: TakeBackupPlan, folder: BackupFolder, progress: ProgressLine): Promise<ExitCode> {
  const origin = await readOrigin(plan.from, plan.auth);
  try {
    // Only the owner may read the folder, because backups contain all data, regardless of ACLs.
    await mkdir(folder.path, { recursive: true, mode: FileMode.secretDirectory });
    const lock = await folder.lock("vivarium backup");
    try {
      const { backup, isNew, bytes, isCurrent } = await takeBackup({
        folder,
        origin,
        isFull: plan.isFull || origin.isSnapshotOnly,
        nowMs: Date.now,
        onNotice: (message) => progress.note(message),
        onProgress: (file, done, total) => progress.bar(file, total === 0 ? 1 : done / total),
      });
      if (origin.notice !== null) progress.note(origin.notice);
      const backupKind = isNew ? "New full backup" : "Incremental backup";
      progress.note(`${backupKind}, ${sizeText(bytes)} written:\n${rangeOf(backup)}`);
      if (!isCurrent) {
        progress.note(
          `No running server confirmed that ${origin.name} is up to date, so the backup covers only the time up to its last transaction. To cover the present, name the zoo.cfg or the admin server of a member that is in sync.`,
        );
      }
      if (plan.retention !== undefined) await deleteOld(folder, plan.retention, progress);
      return ExitCode.ok;
    } finally {
      await lock.release();
    }
  } finally {
    await origin.close();
  }
}

const sizeText = (bytes: number) => (bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${Math.round(bytes / 1e6)} MB`);

/**
 * Writes a backup to `output` as a tar archive. A tar header needs the file's size in advance, so the backup is written
 * to a temporary directory and then streamed.
 */
async function takeToStream(
  plan: TakeBackupPlan,
  folderAt: (path: string) => BackupFolder,
  progress: ProgressLine,
  output: Writable,
): Promise<ExitCode> {
  const directory = await mkdtemp(join(tmpdir(), "vivarium-backup-"));
  try {
    await takeToFolder(plan, folderAt(directory), progress);
    const { pack } = (await import("tar-stream")).default;
    const tar = pack();
    const fill = async () => {
      for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
        if (!entry.isFile()) continue;
        const path = join(entry.parentPath, entry.name);
        const name = path.slice(directory.length + 1).replaceAll("\\", "/");
        await pipeline(
          createReadStream(path),
          tar.entry({ name, mode: FileMode.secretFile, size: (await stat(path)).size }),
        );
      }
      tar.finalize();
    };
    await Promise.all([pipeline(tar, output), fill()]);
    return ExitCode.ok;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function list(folder: BackupFolder, terminal: Terminal, progress: ProgressLine): Promise<ExitCode> {
  const problems: string[] = [];
  const backups = await folder.backups(({ message }) => problems.push(message));
  if (backups.length + problems.length === 0) {
    throw new BackupError(`${folder.path} contains no backups`, "Pass the folder that `vivarium backup` wrote to.");
  }
  for (const backup of backups) terminal.print(`${rangeOf(backup).trimStart()}\n`);
  for (const problem of problems) progress.note(`vivarium backup: ${problem}`);
  return problems.length === 0 ? ExitCode.ok : ExitCode.unexpected;
}

async function purge(folder: BackupFolder, retention: Retention, progress: ProgressLine): Promise<ExitCode> {
  // Check first that the folder exists, because locking would create it.
  await folder.backups(({ message }) => progress.note(message));
  const lock = await folder.lock("vivarium backup purge");
  try {
    await deleteOld(folder, retention, progress);
    return ExitCode.ok;
  } finally {
    await lock.release();
  }
}

async function deleteOld(folder: BackupFolder, retention: Retention, progress: ProgressLine): Promise<void> {
  for await (const { path } of applyRetention(folder, retention, Date.now())) progress.note(`Deleted ${path}.`);
}
