/** `vivarium log repair` and `chop`: truncate a transaction log. The original file is always kept. */
import { chmod, chown, constants, copyFile, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { zxidEpoch } from "@vivarium/core/protocol";
import { type DiskLock, NodeDisk } from "@vivarium/core/runtime";
import { endText, logFilesAt, type RewriteResult, rewriteLog, zxidText } from "@vivarium/server/internal/data-files";
import {
  intactText,
  LogContinuity,
  lastStoredZxid,
  listLogs,
  listSnapshots,
  lowerWatermark,
  makeDurable,
  mayBelongToMember,
  recordRollback,
  refuseNewerFiles,
  restrictVote,
  type TornTail,
  tailOf,
  VOTE_RESTRICTION_FILE,
  WATERMARK_FILE,
} from "@vivarium/server/internal/storage";
import { type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { readPoint } from "../times.ts";
import { dataFiles } from "./log-history.ts";

export async function chopLog({ line, terminal }: Invocation): Promise<ExitCode> {
  const [from = "", zxid = ""] = line.operands;
  const point = readPoint(zxid);
  if (!("zxid" in point)) throw new UsageError("expected a zxid such as 0x1a0000002f, not a time.");
  const to = line.value("out") ?? `${from}.chopped-${point.zxid.toString(16)}`;
  const disk = new NodeDisk();
  await refuseNewerFiles(disk, dirname(from));
  const { hasThrough, records } = await rewriteLog({ disk, from, to: undefined, through: point.zxid });
  if (!hasThrough) {
    terminal.printError(
      `vivarium log chop: ${from} has no transaction ${zxidText(point.zxid)}. Nothing was written.\n`,
    );
    return ExitCode.unexpected;
  }
  await rewriteLog({ disk, from, to, through: point.zxid });
  terminal.print(`Wrote ${records} transactions up to ${zxidText(point.zxid)} to ${to}. ${from} is unchanged.\n`);
  return ExitCode.ok;
}

export async function repairLog({ line, terminal }: Invocation): Promise<ExitCode> {
  const [from = ""] = line.operands;
  const disk = new NodeDisk();
  const [file] = await logFilesAt(disk, [from]);
  if (file !== from)
    throw new UsageError(`${from} is a directory. Run vivarium log verify ${from} to find the damaged file.`);
  await refuseNewerFiles(disk, dirname(from));
  const ignoreChecksums = line.has("fix-checksums");
  const planned = await rewriteLog({ disk, from, to: undefined, ignoreChecksums });
  const loss = await durableLoss(disk, from, planned);
  if (planned.end.kind === "complete" && planned.corrected.length === 0 && loss === null) {
    terminal.print(`${from} is intact: there is nothing to repair.\n`);
    return ExitCode.ok;
  }
  terminal.print(describeOutcome(from, planned, await tailOf(disk, from, planned.end), loss));
  const to = line.value("out");
  if (to !== undefined) {
    await rewriteLog({ disk, from, to, ignoreChecksums });
    terminal.print(`\nWrote the repaired log to ${to}. ${from} is unchanged.\n`);
    return ExitCode.ok;
  }
  if (!line.has("yes")) {
    terminal.print(
      `\nNothing was changed. To proceed, add --yes, or use --out FILE to write the result to another file.\n`,
    );
    return ExitCode.unexpected;
  }
  const lock = await lockOf(disk, from);
  try {
    const isMember = await restrictMember(disk, from, line.value("data-dir"));
    const discardsTail = lock !== undefined && planned.end.kind !== "complete" && (await isLastLog(disk, from));
    if (!isMember && (loss !== null || discardsTail)) await keepZxidsUnused(disk, from, loss);
    const backupPath = await replace(disk, from, ignoreChecksums);
    if (loss !== null) await acceptLoss(disk, dirname(from), loss);
    terminal.print(`\nDone. The original file was saved as ${backupPath}.\n`);
    if (isMember) terminal.print("Until this member has synced, it votes only if all other voters take part.\n");
    return ExitCode.ok;
  } finally {
    await lock?.release();
  }
}

/**
 * Restricts the vote if the log is a member's, which could otherwise elect a leader that lacks the discarded writes.
 * @returns whether it is a member's
 * @throws UsageError if the member's snapshots are not in `dataDir`
 */
async function restrictMember(disk: NodeDisk, file: string, dataDir: string | undefined): Promise<boolean> {
  const logs = dirname(file);
  const { snapshots } = await dataFiles(dataDir ?? logs);
  if (!(await mayBelongToMember(disk, { snapshots, logs }))) return false;
  if ((await listSnapshots(disk, snapshots)).length === 0) {
    throw new UsageError(
      `${file} belongs to an ensemble member, but ${snapshots} has no snapshot. Specify the member's dataDir with --data-dir. Nothing was changed.`,
    );
  }
  await restrictVote(disk, snapshots, { reason: "vivarium log repair has changed its log", epochsLost: false });
  const { uid, gid } = await stat(file);
  if (process.getuid?.() === 0) await chown(join(snapshots, VOTE_RESTRICTION_FILE), uid, gid);
  return true;
}

/** Makes a standalone server continue in a later epoch than that of any transaction that is discarded. */
async function keepZxidsUnused(disk: NodeDisk, file: string, loss: Loss | null): Promise<void> {
  const logs = dirname(file);
  const lastZxid = Math.max(await lastStoredZxid(disk, { snapshots: logs, logs }), loss?.durableZxid ?? 0);
  await recordRollback(disk, logs, { epoch: zxidEpoch(lastZxid), like: file });
}

async function isLastLog(disk: NodeDisk, file: string): Promise<boolean> {
  return (await listLogs(disk, dirname(resolve(file)))).at(-1)?.path === resolve(file);
}

/**
 * Transactions that were durable, but that the repaired log will not contain. They are known from the watermark, the
 * file that records the last durable zxid.
 */
interface Loss {
  /** The last zxid that remains; -1 if the file keeps no transaction. */
  readonly lastKeptZxid: number;
  readonly durableZxid: number;
}

async function durableLoss(disk: NodeDisk, file: string, { last }: RewriteResult): Promise<Loss | null> {
  const directory = dirname(resolve(file));
  if (!(await isLastLog(disk, file))) return null;
  const continuity = await LogContinuity.read(disk, { logs: directory, snapshots: directory });
  const lastKeptZxid = last ?? -1;
  const durableZxid = continuity.durableBeyond({ zxid: lastKeptZxid, timeMs: 0, isIntact: false });
  if (durableZxid === null) return null;
  // After a SNAP sync, the watermark points at the received snapshot, which may be in a separate dataDir.
  const hasSnapshots = (await listSnapshots(disk, directory)).length > 0;
  return !hasSnapshots && continuity.replacedAt.includes(durableZxid) ? null : { lastKeptZxid, durableZxid };
}

/**
 * Lowers the durable zxid in the watermark file to the last transaction that is kept. Otherwise the server would still
 * refuse the shorter log.
 */
async function acceptLoss(disk: NodeDisk, directory: string, { lastKeptZxid }: Loss): Promise<void> {
  const path = join(directory, WATERMARK_FILE);
  const { uid, gid } = await stat(path);
  await lowerWatermark(disk, { logs: directory, snapshots: directory }, lastKeptZxid);
  if (process.getuid?.() === 0) await chown(path, uid, gid);
}

function describeOutcome(
  file: string,
  { records, last, corrected, end }: RewriteResult,
  tail: TornTail | null,
  loss: Loss | null,
): string {
  const upTo = last === null ? "" : `, up to ${zxidText(last)}`;
  const keptText =
    corrected.length === 0 ? "" : `- Kept despite a wrong checksum: ${corrected.map(zxidText).join(", ")}.\n`;
  const discardedText = end.kind === "complete" ? "" : `- Everything after that is discarded: ${endText(end)}.\n`;
  const intact = tail?.intact ? `- Also discarded: ${intactText(tail.intact)}.\n` : "";
  const lost =
    loss === null
      ? ""
      : `- Transactions up to ${zxidText(loss.durableZxid)} were durable. The server will start without the missing ones.\n`;
  return `${file}
- ${records} transactions are kept${upTo}.
${keptText}${discardedText}${intact}${lost}- Do not repair the log of an ensemble member. Run vivarium repair instead, which keeps the files and syncs from the leader.
`;
}

/** Locks the data directory, so that no server writes to the log during the repair. @throws DirectoryLockedError */
async function lockOf(disk: NodeDisk, file: string): Promise<DiskLock | undefined> {
  const directory = dirname(resolve(file));
  return basename(directory) === "version-2" ? disk.lock(dirname(directory), "vivarium log repair") : undefined;
}

/** Atomically replaces the file with its repaired version. Returns the path of the backup copy. */
async function replace(disk: NodeDisk, file: string, ignoreChecksums: boolean): Promise<string> {
  let backupPath = `${file}.before-repair`;
  for (let number = 2; (await disk.stat(backupPath)) !== null; number++) backupPath = `${file}.before-repair.${number}`;
  await copyFile(file, backupPath, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  // After the rename, only this copy has the discarded records.
  await makeDurable(disk, backupPath);
  const repaired = `${file}.repaired.tmp`;
  // Remove the temporary file of an interrupted repair.
  if ((await disk.stat(repaired)) !== null) await disk.unlink(repaired);
  await rewriteLog({ disk, from: file, to: repaired, ignoreChecksums });
  // Preserve the mode and owner, so that the server's user can still use the file after a repair by root.
  const { uid, gid, mode } = await stat(file);
  await chmod(repaired, mode);
  if (process.getuid?.() === 0) await chown(repaired, uid, gid);
  await disk.rename(repaired, file);
  await disk.syncDirectory(dirname(file));
  return backupPath;
}
