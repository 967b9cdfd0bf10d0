import { statfs } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Zxid } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import { PastTree, summarize, VerifyingLogReplay, verifyLogs, zxidText } from "@vivarium/server/internal/data-files";
import {
  checkDataDirectory,
  checkEpochFiles,
  DamagedDataError,
  digestAlarmText,
  listLogs,
  listSnapshots,
  ROLLBACK_ADVICE,
  readDigestAlarm,
  readEpochs,
  readRefusal,
  readRepairState,
  readWatermark,
  StorageError,
} from "@vivarium/server/internal/storage";
import { type DirectoryInfo, describePreservedFiles, diskFindings } from "./disk-space.ts";
import {
  couldNotCheck,
  DIGEST_ADVICE,
  type Diagnosis,
  diagnosisOf,
  type Finding,
  OUT_OF_SERVICE_ADVICE,
  REPAIR_ADVICE,
} from "./finding.ts";
import { orphanedEphemerals, TreeSurvey } from "./tree-survey.ts";
import { virtualPathFindings } from "./virtual-paths.ts";

export interface ExaminedFiles {
  /** The version-2 directories. */
  readonly snapshots: string;
  readonly logs: string;
  /** Whether autopurge is enabled. Undefined if no configuration file was given. */
  readonly isPurged: boolean | undefined;
  /** `jute.maxbuffer` */
  readonly maxBufferBytes?: number | undefined;
  /** `snapshot.trust.empty` */
  readonly trustEmptySnapshot?: boolean;
}

/** How long an unreadable snapshot is watched, to see whether it is still being written. */
const GROWTH_WAIT_MS = 200;

const UNNEEDED_LOG_ADVICE =
  "Do not delete any files, and do not restore a backup, which would lose later writes: a server can start from these files. Check the disk, and take a backup with --full.";

const disk = new NodeDisk();

/** Checks a server's files. Nothing is changed, and the server may be running. */
export async function examineFiles(files: ExaminedFiles): Promise<Diagnosis> {
  const before = await newestLogVersion(files);
  const diagnosis = await examineOnce(files);
  const needsRecheck =
    diagnosis.unchecked !== undefined || diagnosis.findings.some(({ kind }) => kind.startsWith("damaged-"));
  // A log that grows between two reads can look damaged. If the log has changed, check again: real damage is found both
  // times.
  return needsRecheck && (await newestLogVersion(files)) !== before ? examineOnce(files) : diagnosis;
}

/** Returns a string that changes whenever the server writes to its log. Ignores errors, which the checks report. */
async function newestLogVersion({ logs }: ExaminedFiles): Promise<string> {
  const path = (await listLogs(disk, logs).catch(() => [])).at(-1)?.path;
  const stat = path === undefined ? null : await disk.stat(path).catch(() => null);
  return `${path} ${stat?.modifiedMs}`;
}

async function examineOnce(files: ExaminedFiles): Promise<Diagnosis> {
  const preconditions = await runCheck(() => checkPreconditions(files));
  if (preconditions.findings.length > 0 || preconditions.unchecked !== undefined) return preconditions;
  const alarm = await runCheck(() => digestAlarm(files));
  const recovered = await runCheck(() => checkRecovery(files));
  const diagnosis = diagnosisOf([
    alarm,
    await runCheck(() => damagedLogs(files, damagedLogAdvice(recovered))),
    await runCheck(() => damagedSnapshots(files)),
    recovered,
    await runCheck(() => diskSpace(files)),
  ]);
  // The per-file check and the recovery check may both report the same log.
  const { findings } = diagnosis;
  const isRepeated = ({ kind, where }: Finding, index: number) =>
    kind === "damaged-log" && findings.slice(0, index).some((other) => other.kind === kind && other.where === where);
  return { ...diagnosis, findings: findings.filter((finding, index) => !isRepeated(finding, index)) };
}

/** Chooses the remedy for a damaged log by whether the data loads without that log. */
function damagedLogAdvice({ findings, unchecked }: Diagnosis): string {
  if (unchecked !== undefined || findings.some(({ kind }) => kind.startsWith("damaged-"))) return REPAIR_ADVICE;
  return findings.some(({ kind }) => kind === "digest-mismatch") ? DIGEST_ADVICE : UNNEEDED_LOG_ADVICE;
}

/** Runs one check. Damaged data becomes a finding. Any other I/O error is reported as "could not check". */
async function runCheck(check: () => Promise<Diagnosis>): Promise<Diagnosis> {
  try {
    return await check();
  } catch (error) {
    if (error instanceof DamagedDataError) return toDiagnosis(damageFinding(error));
    if (error instanceof StorageError || "syscall" in Object(error)) return couldNotCheck((error as Error).message);
    throw error;
  }
}

const toDiagnosis = (...findings: Finding[]): Diagnosis => ({ findings, notes: [] });

/** Checks whether the directories hold one server's complete data. If not, the other checks cannot run. */
async function checkPreconditions(files: ExaminedFiles): Promise<Diagnosis> {
  const { snapshots, logs } = files;
  const repair = await readRepairState(disk, files);
  if (repair !== null) {
    return toDiagnosis({
      kind: "out-of-service",
      severity: "error",
      where: snapshots,
      cause: "The data is incomplete, because this member has not finished copying it from a leader.",
      evidence: [`${repair.reason}.`],
      remedy: OUT_OF_SERVICE_ADVICE,
    });
  }
  const { watermark, isSplit } = await readWatermark(disk, files);
  const hadData = (watermark?.zxid ?? -1) > 0;
  if (isSplit && snapshots === logs && files.isPurged === undefined) {
    return couldNotCheck(`${snapshots} is only one of the server's two data directories. Name its zoo.cfg instead.`);
  }
  for (const directory of [snapshots, logs]) {
    if ((await disk.stat(directory)) !== null) continue;
    if (!hadData) return couldNotCheck(`There is no data in ${directory} yet.`);
    throw new DamagedDataError("missing", directory, "the directory is missing, although the server has stored data");
  }
  const count = (await listLogs(disk, logs)).length + (await listSnapshots(disk, snapshots)).length;
  if (count > 0 || hadData) return toDiagnosis();
  await checkEpochFiles(disk, files, 0);
  return couldNotCheck(`There is no data in ${snapshots} yet.`);
}

/**
 * Reports stored findings that make the data untrustworthy even if it loads: a digest alarm, or a rejection by the
 * cluster.
 */
export async function storedIntegrityFindings(snapshots: string, lastZxid: Zxid): Promise<readonly Finding[]> {
  return diagnosisOf([await digestAlarm({ snapshots }), await checkStoredRefusal({ snapshots }, lastZxid)]).findings;
}

const COPIED_TREE = "A tree was copied to or from this server since then, so the alarm does not close by itself.";
const QUARANTINE_ADVICE =
  "Do not delete any files. Compare the other members by running vivarium doctor with their addresses. Then decide whether to keep their data or this server's, as docs/operations/repair.md#digest-mismatches describes.";

async function digestAlarm({ snapshots, logs = snapshots }: { snapshots: string; logs?: string }): Promise<Diagnosis> {
  const alarm = await readDigestAlarm(disk, snapshots);
  if (alarm === null) return toDiagnosis();
  const isQuarantined = alarm.state === "quarantined";
  return toDiagnosis({
    kind: isQuarantined ? "quarantined" : "digest-mismatch",
    severity: "error",
    where: snapshots,
    cause: isQuarantined
      ? "This server is quarantined, so it refuses to start."
      : "This server's digest alarm is open.",
    evidence: [
      `${digestAlarmText(alarm)}.`,
      ...(alarm.isCopied ? [COPIED_TREE] : []),
      ...(await describePreservedFiles(disk, [snapshots, logs])),
    ],
    remedy: isQuarantined ? QUARANTINE_ADVICE : DIGEST_ADVICE,
  });
}

async function damagedLogs({ logs, snapshots }: ExaminedFiles, remedy: string): Promise<Diagnosis> {
  const findings: Finding[] = [];
  const unchecked: string[] = [];
  const notes: string[] = [];
  const paths = (await listLogs(disk, logs)).map(({ path }) => path);
  for await (const { file, problems, ...report } of verifyLogs(disk, paths, { snapshots })) {
    unchecked.push(...report.unchecked.map((text) => `${file}: ${text}.`));
    notes.push(...report.notes.map((text) => `${file}: ${text}.`));
    if (problems.length === 0) continue;
    findings.push({
      kind: "damaged-log",
      severity: "error",
      where: file,
      cause: "Transactions in this log are lost or cannot be trusted.",
      evidence: problems.map((problem) => `${problem}.`),
      remedy,
    });
  }
  return { findings, notes, unchecked };
}

/** Checks every snapshot, because the older ones are what a server falls back on. */
async function damagedSnapshots({ snapshots }: ExaminedFiles): Promise<Diagnosis> {
  const parts: Diagnosis[] = [];
  for (const [index, { path }] of (await listSnapshots(disk, snapshots)).entries()) {
    parts.push(await runCheck(() => damagedSnapshot(path, index === 0)));
  }
  return diagnosisOf(parts);
}

async function damagedSnapshot(path: string, isNewest: boolean): Promise<Diagnosis> {
  const before = await disk.stat(path);
  try {
    await summarize({ disk, path, depth: 0 });
    return toDiagnosis();
  } catch (error) {
    if (!(error instanceof DamagedDataError)) throw error;
    // Apache ZooKeeper writes a snapshot under its final name, so an unreadable file that is growing is only
    // unfinished.
    if (isNewest) await delay(GROWTH_WAIT_MS);
    if ((await disk.stat(path))?.sizeBytes !== before?.sizeBytes) {
      return { findings: [], notes: [`${path} is still being written, so the snapshot before it was checked.`] };
    }
    return toDiagnosis({
      kind: "damaged-snapshot",
      severity: isNewest ? "error" : "warning",
      where: path,
      cause: isNewest ? "The newest snapshot cannot be read." : "An older snapshot cannot be read.",
      evidence: [`${error.problem}.`],
      remedy:
        "Keep this file and all logs, and check the disk. A server falls back to another snapshot if the log continues from there. If it cannot, a separate finding reports that.",
    });
  }
}

/** Loads the data exactly as a starting server does, and compares every digest on the way. */
async function checkRecovery(files: ExaminedFiles): Promise<Diagnosis> {
  const { snapshots, logs, trustEmptySnapshot = false } = files;
  const replay = await VerifyingLogReplay.of({ disk, snapshots, logs });
  const recovered = await checkDataDirectory({
    disk,
    directories: { snapshots, logs, dataLogDir: dirname(logs) },
    state: replay,
    trustEmptySnapshot,
    // The per-file checks report the same warnings.
    onWarning: () => {},
  });
  const parts = [toDiagnosis(...examineTree(PastTree.of({ disk, ...files }, recovered.state), files))];
  parts.push(await runCheck(() => checkEpochFiles(disk, files, recovered.lastProcessedZxid).then(() => toDiagnosis())));
  parts.push(await runCheck(() => checkStoredRefusal(files, recovered.lastProcessedZxid)));
  const { outcome, detail } = replay.result(recovered.state);
  const afterGap = replay.verdict(recovered.state, recovered.unprovenBoundaries).gapBefore;
  if (outcome === "could not check") parts.push(couldNotCheck(`${snapshots}: ${detail}.`));
  if (outcome === "damaged") {
    parts.push(
      toDiagnosis({
        kind: "digest-mismatch",
        severity: "error",
        where: logs,
        cause:
          afterGap === undefined
            ? "The tree that these files rebuild does not have the digest that they record."
            : `Transactions may be missing before ${zxidText(afterGap)}, or the leader of that epoch had a wrong tree.`,
        evidence: [`${detail}.`],
        remedy: DIGEST_ADVICE,
      }),
    );
  }
  return diagnosisOf(parts);
}

/**
 * Reports a file which records that the cluster refused this member. The record applies only while the member's last
 * zxid and epoch are unchanged.
 */
async function checkStoredRefusal({ snapshots }: Pick<ExaminedFiles, "snapshots">, lastZxid: Zxid): Promise<Diagnosis> {
  const stored = await readRefusal(disk, snapshots);
  if (stored?.lastZxid !== lastZxid || stored.currentEpoch !== (await readEpochs(disk, snapshots)).currentEpoch) {
    return toDiagnosis();
  }
  return toDiagnosis({
    kind: "out-of-service",
    severity: "error",
    where: snapshots,
    cause: "The cluster has refused this member, because its transaction history has diverged.",
    evidence: [`It ${stored.reason}.`],
    remedy: REPAIR_ADVICE,
  });
}

async function diskSpace({ snapshots, logs, isPurged }: ExaminedFiles): Promise<Diagnosis> {
  const findings: Finding[] = [];
  for (const directory of new Set([snapshots, logs]))
    findings.push(...diskFindings(await directoryInfoOf(directory, isPurged)));
  return toDiagnosis(...findings);
}

function damageFinding({ file, problem, damage }: DamagedDataError): Finding {
  const kind = damage === "missing" ? undefined : /^(log|snapshot)\./.exec(basename(file))?.[1];
  return {
    kind: `damaged-${kind ?? "files"}`,
    severity: "error",
    where: file,
    cause: "A server cannot start from these files.",
    evidence: [`${problem}.`],
    remedy: damage === "missing" ? `${ROLLBACK_ADVICE} ${REPAIR_ADVICE}` : REPAIR_ADVICE,
  };
}

/** Converts a StorageError from loading the tree into a finding. Rethrows any other error. */
export function cannotStart(error: unknown): Finding[] {
  if (!(error instanceof StorageError)) throw error;
  const [cause = "", ...advice] = error.message.split(". ");
  return [
    {
      kind: "damaged-files",
      severity: "error",
      where: error.file,
      cause: "A server cannot start from these files.",
      evidence: [`${cause}.`],
      remedy: advice.join(". "),
    },
  ];
}

async function directoryInfoOf(directory: string, isPurged: boolean | undefined): Promise<DirectoryInfo> {
  const files = [...(await listLogs(disk, directory)), ...(await listSnapshots(disk, directory))];
  const stats = await Promise.all(files.map(({ path }) => disk.stat(path)));
  const { bavail, blocks, bsize } = await statfs(directory);
  return {
    directory,
    isPurged,
    nowMs: Date.now(),
    freeBytes: bavail * bsize,
    totalBytes: blocks * bsize,
    files: stats.flatMap((stat) => (stat === null ? [] : [stat])),
    snapshotCount: (await listSnapshots(disk, directory)).length,
    preserved: await describePreservedFiles(disk, [directory]),
  };
}

function examineTree(past: PastTree, files: ExaminedFiles): Finding[] {
  const survey = new TreeSurvey(files.maxBufferBytes);
  const owners = new Map<string, string[]>();
  const atVirtualPaths: Finding[] = [];
  for (const [path, { data, stat, kind }] of past.subtree("/")) {
    const counters = { sequence: stat.cversion, version: stat.version, aversion: stat.aversion };
    survey.add({ path, dataBytes: data?.length ?? 0, counters });
    atVirtualPaths.push(...virtualPathFindings(path));
    if (kind !== "ephemeral") continue;
    const owner = BigInt.asUintN(64, stat.ephemeralOwner).toString(16);
    owners.getOrInsert(owner, []).push(path);
  }
  const alive = new Set([...past.sessions].map((id) => BigInt.asUintN(64, id).toString(16)));
  return [...survey.findings(), ...atVirtualPaths, ...orphanedEphemerals(files.snapshots, owners, alive)];
}
