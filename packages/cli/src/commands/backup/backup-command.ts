/** `vivarium backup`: copies a server's data into a folder, continues that, proves it, and forgets what is old. */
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
import { kept } from "@vivarium/server/internal/config";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";
import { readAuth } from "../auth-file.ts";
import { describeFailure } from "../start-failure.ts";
import { keyOption, readKey, readOrigin } from "./places.ts";
import { verifyBackups } from "./verify-backups.ts";

const options: readonly OptionSpec[] = [
  { name: "to", value: "FOLDER", doc: "Where backups are kept; - writes one as a tar file to standard output" },
  { name: "full", doc: "Begins another backup with a new snapshot, though the last one could be continued" },
  {
    name: "keep",
    value: "N|Nd",
    doc: "Then deletes backups: all but the newest N, or what the last N days do not need",
  },
  {
    name: "max-age",
    value: "AGE",
    doc: "With verify: fail unless the backups have every write older than this: 90s, 15m, 6h, 2d",
  },
  keyOption,
  {
    name: "auth-file",
    value: "FILE",
    doc: "For a live server: a file with super:PASSWORD (or VIVARIUM_AUTH=...)",
  },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Copies the data of a ZooKeeper server, Vivarium's or Apache's, while it serves.

  vivarium backup FROM --to FOLDER   the first time all of it, then what came since
  vivarium backup verify FOLDER      proves each backup by loading it
  vivarium backup list FOLDER        which moments can be restored
  vivarium backup purge FOLDER       deletes the backups that --keep does not need

FROM is a data directory, a zoo.cfg, or the address of an admin server: http://zk1:8080

${optionsHelp(options)}

Exit codes: 0 success, 1 damaged, too old or refused, 2 invalid arguments, 5 verify could not check,
10 the server's files are damaged or cannot be read.
vivarium restore brings the data back. docs/backup.md tells the rest.
`;

export interface BackupCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  /** Where --to - writes. */
  readonly output: Writable;
}

interface Taking {
  readonly action: "take";
  readonly from: string;
  /** "-": standard output. */
  readonly to: string;
  readonly isFull: boolean;
  readonly retention: Retention | undefined;
  readonly auth: string | undefined;
}

type FolderAction =
  | { readonly action: "list" }
  | { readonly action: "verify"; readonly maxAgeMs: number | undefined }
  | { readonly action: "purge"; readonly retention: Retention };

type Plan = (Taking | (FolderAction & { readonly folder: string })) & { readonly keyFile: string | undefined };

export async function backupCommand({ words, terminal, output }: BackupCommandOptions): Promise<ExitCode> {
  const plan = await planOf({ name: "backup", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const progress = new ProgressLine(terminal);
  try {
    const key = await readKey(plan.keyFile);
    const folderAt = (path: string) => new BackupFolder({ disk: new NodeDisk(), path, key });
    if (plan.action === "take" && plan.to === "-") return await takeToStream(plan, folderAt, progress, output);
    if (plan.action === "take") return await take(plan, folderAt(plan.to), progress);
    const folder = folderAt(plan.folder);
    if (plan.action === "purge") return await purge(folder, plan.retention, progress);
    if (plan.action === "list") return await list(folder, terminal, progress);
    return await verifyBackups(folder, plan.maxAgeMs, terminal, progress);
  } catch (error) {
    if (plan.action !== "verify") return explain("backup", error, progress);
    explain("backup verify: could not check", error, progress);
    return ExitCode.couldNotCheck;
  }
}

/** Says what a person can do about it. Everything else is a fault of ours, and goes on. */
export function explain(command: string, error: unknown, progress: ProgressLine): ExitCode {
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
  const [first, second, ...others] = line.operands;
  const keyFile = line.value("key-file");
  if (first === undefined)
    throw new UsageError("which server? Write its data directory, its zoo.cfg, or http://host:8080.");
  if (line.has("max-age") && first !== "verify") throw new UsageError("--max-age is an option of `backup verify`.");
  const retention = readRetention(line.value("keep"));
  if (first === "verify" || first === "list" || first === "purge") {
    if (second === undefined || others.length > 0)
      throw new UsageError(`which folder? vivarium backup ${first} FOLDER.`);
    const common = { folder: second, keyFile };
    if (first === "list") return { action: first, ...common };
    if (first === "verify") return { action: first, maxAgeMs: readAgeMs(line.value("max-age")), ...common };
    if (retention === undefined) throw new UsageError("purge needs --keep N or --keep Nd.");
    return { action: first, retention, ...common };
  }
  const to = line.value("to");
  if (second !== undefined) throw new UsageError(`what is ${second}? The folder is named by --to FOLDER.`);
  if (to === undefined) throw new UsageError("where to? --to FOLDER.");
  const auth = readAuth(line.value("auth-file"));
  return { action: "take", from: first, to, isFull: line.has("full"), retention, auth, keyFile };
}

function readRetention(text: string | undefined): Retention | undefined {
  if (text === undefined) return undefined;
  const read = kept.parse(text);
  if ("problem" in read) throw new UsageError(`--keep ${text}: write ${read.problem}.`);
  return read.value;
}

const MS_BY_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

function readAgeMs(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?)([a-z]+)$/.exec(text) ?? [];
  const unitMs = MS_BY_UNIT[unit];
  if (typeof unitMs !== "number")
    throw new UsageError(`--max-age ${text}: write a number and a unit: 90s, 15m, 6h or 2d.`);
  return Number(number) * unitMs;
}

async function take(plan: Taking, folder: BackupFolder, progress: ProgressLine): Promise<ExitCode> {
  const origin = await readOrigin(plan.from, plan.auth);
  try {
    // Backups hold all data, whatever its ACLs say.
    await mkdir(folder.path, { recursive: true, mode: FileMode.secretDirectory });
    const lock = await folder.lock("vivarium backup");
    try {
      const { backup, isNew, bytes, isCurrent } = await takeBackup({
        folder,
        origin,
        isFull: plan.isFull || origin.isSnapshotOnly,
        nowMs: Date.now,
        onNotice: (message) => progress.note(message),
        onProgress: (file, done, total) => progress.watch(file, total === 0 ? 1 : done / total),
      });
      if (origin.notice !== null) progress.note(origin.notice);
      const what = isNew ? "A new backup" : "Continued";
      progress.note(`${what}, ${amount(bytes)} written:\n${rangeOf(backup)}`);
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

const amount = (bytes: number) => (bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${Math.round(bytes / 1e6)} MB`);

/** A tar file wants to know how long each file will be, so a backup is made first and then sent. */
async function takeToStream(
  plan: Taking,
  folderAt: (path: string) => BackupFolder,
  progress: ProgressLine,
  output: Writable,
): Promise<ExitCode> {
  const directory = await mkdtemp(join(tmpdir(), "vivarium-backup-"));
  try {
    await take(plan, folderAt(directory), progress);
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
    throw new BackupError(`${folder.path} holds no backup`, "Name the folder that `vivarium backup` has written to.");
  }
  for (const backup of backups) terminal.print(`${rangeOf(backup).trimStart()}\n`);
  for (const problem of problems) progress.note(`vivarium backup: ${problem}`);
  return problems.length === 0 ? ExitCode.ok : ExitCode.unexpected;
}

async function purge(folder: BackupFolder, retention: Retention, progress: ProgressLine): Promise<ExitCode> {
  // Fails for a folder that does not exist, which locking would create.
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
