import { createReadStream, existsSync, statSync } from "node:fs";
import { mkdir, mkdtempDisposable, readdir, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { TlsOptions } from "@vivarium/client";
import { FileMode, LOCK_FILE } from "@vivarium/core/runtime";
import {
  type AdminClientOptions,
  applyRetention,
  BackupError,
  type BackupFolder,
  BackupStoreError,
  DamageError,
  endOf,
  type LiveOrigin,
  loadBackup,
  type Manifest,
  type Retention,
  rangeOf,
  type TakenBackup,
  takeBackup,
} from "@vivarium/server/internal/backup";
import { retention, type ServerConfig } from "@vivarium/server/internal/config";
import { availableMemoryBytes } from "@vivarium/server/internal/memory";
import { StorageError } from "@vivarium/server/internal/storage";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";
import { readAdminIdentity } from "../client-options.ts";
import { statusTlsFor, TLS_ADVICE } from "../server/secure-access.ts";
import { describeFailure } from "../server/start-failure.ts";
import { readDurationMs } from "../times.ts";
import { type BackupSource, isAdminSource, readSource } from "./backup-source.ts";
import { isUrl, openFolder, readKey } from "./locations.ts";
import { verifyBackups } from "./verify-backups.ts";

interface TakeBackupPlan {
  readonly action: "take";
  readonly from: string;
  /** A folder, or "-" for standard output. */
  readonly to: string;
  readonly isFull: boolean;
  readonly fullEveryMs: number | undefined;
  readonly isVerified: boolean;
  readonly retention: Retention | undefined;
  readonly admin: AdminClientOptions;
  clientTls(config: ServerConfig, onWarning: (message: string) => void): Promise<TlsOptions | undefined>;
}

type FolderAction =
  | { readonly action: "list" }
  | { readonly action: "verify"; readonly maxAgeMs: number | undefined }
  | { readonly action: "purge"; readonly retention: Retention };

type Plan = (TakeBackupPlan | (FolderAction & { readonly folder: string })) & { readonly keyFile: string | undefined };

/** `vivarium backup`: takes a full or incremental backup, or verifies, lists or purges existing backups. */
export async function backupCommand({ line, terminal, output = process.stdout }: Invocation): Promise<ExitCode> {
  const plan = await readPlan(line);
  const progress = new ProgressLine(terminal);
  try {
    const key = await readKey(plan.keyFile);
    const folderAt = (path: string) => openFolder(path, key);
    if (plan.action === "take" && plan.to === "-") return await takeToStream(plan, folderAt, progress, output);
    if (plan.action === "take") return await takeToFolder(plan, await folderAt(plan.to), progress);
    const folder = await folderAt(plan.folder);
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

async function readPlan(line: CommandLine): Promise<Plan> {
  const [, action] = line.command;
  const [operand = ""] = line.operands;
  const keyFile = line.value("key-file");
  const retention = readRetention(line.value("keep"));
  if (action === "verify" || action === "list" || action === "purge") {
    const common = { folder: operand, keyFile };
    if (action === "list") return { action, ...common };
    if (action === "verify") return { action, maxAgeMs: readDurationMs(line, "max-age"), ...common };
    if (retention === undefined) throw new UsageError("purge requires --keep N or --keep Nd.");
    return { action, retention, ...common };
  }
  const to = line.value("to");
  if (to === undefined) throw new UsageError("--to FOLDER is required.");
  const isConfigFile = existsSync(operand) && statSync(operand).isFile();
  const usesTls = isConfigFile || operand.split(",").every((url) => url.startsWith("https://"));
  if (!usesTls && ["ca", "cert", "key"].some((name) => line.has(name)))
    throw new UsageError(
      "--ca, --cert and --key apply only to https URLs of admin servers, and to a zoo.cfg. For encryption, use --key-file.",
    );
  const identity = isAdminSource(operand) ? await readAdminIdentity(line, operand.split(",")) : {};
  return {
    action: "take",
    from: operand,
    to,
    isFull: line.has("full"),
    fullEveryMs: readDurationMs(line, "full-every"),
    isVerified: line.has("verify"),
    retention,
    admin: { ...identity, timeoutMs: line.number("timeout") },
    clientTls: (config, onWarning) => readClientTls(line, config, onWarning),
    keyFile,
  };
}

function readRetention(text: string | undefined): Retention | undefined {
  if (text === undefined) return undefined;
  const parsed = retention.parse(text);
  if ("problem" in parsed) throw new UsageError(`--keep ${text}: expected ${parsed.problem}.`);
  return parsed.value;
}

async function takeToFolder(plan: TakeBackupPlan, folder: BackupFolder, progress: ProgressLine): Promise<ExitCode> {
  const onNotice = (message: string) => progress.note(message);
  const source = await readSource(plan.from, {
    ...plan.admin,
    onNotice,
    clientTls: (config) => plan.clientTls(config, onNotice),
  });
  const { backup } = await takeFromBestCandidate(source, plan, folder, progress);
  // Whether a stream was stored is unknown.
  const problems = plan.to === "-" ? [] : await source.record(backup.manifest.checkedMs);
  for (const problem of problems) progress.note(`Warning: the metric last_backup_time was not updated: ${problem}`);
  return ExitCode.ok;
}

/** Without usable stores, the files are still copied, and the backup is reported as unconfirmed. */
async function readClientTls(line: CommandLine, config: ServerConfig, onWarning: (message: string) => void) {
  try {
    return await statusTlsFor(config, { line, environment: process.env, onWarning });
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    onWarning(`Warning: the server cannot be queried over TLS: ${error.message} ${TLS_ADVICE}`);
    return undefined;
  }
}

/** Backs up the first server for which that succeeds. A member may stop or fall behind during its backup. */
async function takeFromBestCandidate(
  { candidates }: BackupSource,
  plan: TakeBackupPlan,
  folder: BackupFolder,
  progress: ProgressLine,
): Promise<TakenBackup> {
  let failure: Error | undefined;
  for (const open of candidates) {
    if (failure !== undefined) progress.note(`Trying the next member: ${failure.message}`);
    try {
      const origin = await open();
      return await takeFrom(origin, plan, folder, progress).finally(() => origin.close());
    } catch (error) {
      if (error instanceof BackupStoreError || !(error instanceof BackupError || error instanceof StorageError))
        throw error;
      failure = error;
    }
  }
  throw failure;
}

async function takeFrom(
  origin: LiveOrigin,
  plan: TakeBackupPlan,
  folder: BackupFolder,
  progress: ProgressLine,
): Promise<TakenBackup> {
  const take = async (isFull: boolean): Promise<TakenBackup> => {
    const taken = await takeBackup({
      folder,
      origin,
      isFull,
      fullEveryMs: plan.fullEveryMs,
      canLoad: (manifest) => {
        if (loadedBytes(manifest) <= availableMemoryBytes()) return true;
        progress.note(
          "Warning: there is too little free memory to check that the backup can be restored. Run `vivarium backup verify` on another machine.",
        );
        return false;
      },
      nowMs: Date.now,
      onNotice: (message) => progress.note(message),
      onProgress: (file, done, total) => showCopy(progress, file, done, total),
    });
    if (origin.notice !== null) progress.note(origin.notice);
    const backupKind = taken.isNew ? "New full backup" : "Incremental backup";
    progress.note(`${backupKind}, ${sizeText(taken.bytes)} written:\n${rangeOf(taken.backup)}`);
    try {
      if (plan.isVerified) await verify(folder, taken.backup.name, progress);
      return taken;
    } catch (error) {
      if (taken.isNew || !(error instanceof DamageError)) throw error;
      progress.note(`${error.problem}. Taking a full backup instead.`);
      return take(true);
    }
  };
  // Only the owner may read the folder, because backups contain all data, regardless of ACLs.
  if (!isUrl(folder.path)) await mkdir(folder.path, { recursive: true, mode: FileMode.secretDirectory });
  const lock = await folder.lock("vivarium backup");
  try {
    const taken = await take(plan.isFull || origin.isSnapshotOnly);
    if (!taken.isCurrent) {
      const unconfirmed = new BackupError(
        `No running server confirmed that ${origin.name} is up to date, so the backup covers only the time up to its last transaction`,
        "To cover the present, name the zoo.cfg or the admin server of a member that is in sync. If members share a host, the server lines in that zoo.cfg must have their client ports.",
      );
      if (plan.isVerified) throw unconfirmed;
      progress.note(unconfirmed.message);
    }
    if (plan.retention !== undefined) await deleteOld(folder, plan.retention, progress);
    return taken;
  } finally {
    await lock.release();
  }
}

/** A generous estimate of the memory that loading a backup takes. The command may share its memory with a server. */
function loadedBytes({ snapshot, logs }: Manifest): number {
  const expansion = /\.(gz|snappy)$/.test(snapshot.name) ? 10 : 1;
  return 2 * logs.reduce((sum, { bytes }) => sum + bytes, expansion * snapshot.bytes);
}

/** Without a terminal, the copy of a file of this size is logged in steps of 10%. */
const LOGGED_COPY_BYTES = 50e6;

function showCopy(progress: ProgressLine, file: string, doneBytes: number, totalBytes: number): void {
  const fraction = totalBytes === 0 ? 1 : doneBytes / totalBytes;
  if (progress.isVisible || totalBytes < LOGGED_COPY_BYTES) progress.bar(file, fraction);
  else progress.step(`Copying ${file} (${sizeText(totalBytes)}): ${10 * Math.floor(10 * fraction)} %`, fraction);
}

/** Reads a backup back from its folder, as a restore would. @throws BackupError */
async function verify(folder: BackupFolder, name: string, progress: ProgressLine): Promise<void> {
  const stored = (await folder.backups(() => {})).find((backup) => backup.name === name);
  if (stored === undefined) throw new DamageError(`${folder.path}/${name} cannot be read back`);
  progress.note(`Verifying ${stored.path}.`);
  const { tree } = await loadBackup(stored, endOf(stored.manifest), (file) => progress.bar(file, 0));
  progress.note(`The backup is intact and has ${tree.nodes.size.toLocaleString("en-US")} znodes.`);
}

const sizeText = (bytes: number) => (bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${Math.round(bytes / 1e6)} MB`);

/**
 * Writes a backup to `output` as a tar archive. A tar header needs the file's size in advance, so the backup is written
 * to a temporary directory and then streamed.
 */
async function takeToStream(
  plan: TakeBackupPlan,
  folderAt: (path: string) => Promise<BackupFolder>,
  progress: ProgressLine,
  output: Writable,
): Promise<ExitCode> {
  await using directory = await mkdtempDisposable(join(tmpdir(), "vivarium-backup-"));
  await takeToFolder(plan, await folderAt(directory.path), progress);
  const { pack } = (await import("tar-stream")).default;
  const tar = pack();
  const fill = async () => {
    for (const entry of await readdir(directory.path, { recursive: true, withFileTypes: true })) {
      // On macOS, the lock file stays in the folder.
      if (!entry.isFile() || entry.name === LOCK_FILE) continue;
      const path = join(entry.parentPath, entry.name);
      const name = path.slice(directory.path.length + 1).replaceAll("\\", "/");
      await pipeline(
        createReadStream(path),
        tar.entry({ name, mode: FileMode.secretFile, size: (await stat(path)).size }),
      );
    }
    tar.finalize();
  };
  await Promise.all([pipeline(tar, output), fill()]);
  return ExitCode.ok;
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
