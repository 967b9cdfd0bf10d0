import { basename } from "node:path";
import { type Zxid, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import {
  DamagedDataError,
  fileChunks,
  findTransaction,
  isBadContent,
  isSameTransaction,
  LogGapError,
  type LogMark,
  type LogPart,
  listSnapshots,
  logHeader,
  logPartChunks,
  readAcceptedDigest,
  type SnapshotFile,
} from "../storage/index.ts";
import { Backup, type BackupLocation } from "./backup.ts";
import { BackupError, ConflictError, DamageError } from "./backup-error.ts";
import type { BackupFolder } from "./backup-folder.ts";
import { continuesHistory, isOtherCluster, predecessorOf, type Successor } from "./histories.ts";
import { loadBackup } from "./load-backup.ts";
import { endOf, isMarked, type Manifest, type StoredFile, type StoredLog } from "./manifest.ts";
import type { Origin } from "./origin.ts";
import { inspectSource, type LogSuffix, readAlarmZxid, readSuffix, type Source } from "./source-log.ts";
import { firstCreated, landmarkOf, type SnapshotSummary, surveySnapshot } from "./survey-snapshot.ts";

export interface TakeBackupOptions {
  /** The destination folder, which the caller has locked. */
  readonly folder: BackupFolder;
  readonly origin: Origin;
  /** Start a full backup even if the last one could be continued. A function decides that from the last one. */
  readonly isFull: boolean | ((last: Backup) => Promise<boolean>);
  /** Start a full backup if the last one was started at least this long ago. */
  readonly fullEveryMs?: number | undefined;
  /**
   * Whether there is enough memory to load a backup. If so, a run succeeds only if its result can be restored. Default:
   * always.
   */
  canLoad?(manifest: Manifest): boolean;
  nowMs(): number;
  /** Aborts the backup, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
  /** Receives informational messages for the operator. */
  onNotice(message: string): void;
  /** Called periodically with the number of bytes read from a file, and the file's size. */
  onProgress?(file: string, doneBytes: number, totalBytes: number): void;
}

export interface TakenBackup {
  readonly backup: Backup;
  /** True for a full backup, false if an existing backup was continued. */
  readonly isNew: boolean;
  /** The number of bytes written. */
  readonly bytes: number;
  /** The server confirmed that the backup has every write acknowledged before this run. */
  readonly isCurrent: boolean;
}

interface Run extends TakeBackupOptions {
  readonly source: Source;
}

/** How the origin's files relate to the end of an existing backup. */
type Link =
  /**
   * The origin has the backup's last transaction at `mark`. If `mark` is null, the backup has no log and the origin has
   * its snapshot.
   */
  | { readonly isLinked: true; readonly mark: LogMark | null }
  | { readonly isLinked: false; readonly reason: string; readonly isForked?: boolean };

interface Predecessor {
  readonly backup: Backup;
  readonly link: Link;
}

/**
 * The number of log files at which a backup in an object store is followed by a full one. Each run adds a file there,
 * and a restore needs several requests for each.
 */
const MAX_LOG_OBJECTS = 1000;

/**
 * Takes a backup. It is incremental if the origin's log still has the last transaction of the newest backup in its
 * history, with no gap after it. Otherwise a full backup is started from the newest snapshot and the log after it.
 * @throws BackupError, StorageError or an error of the origin's disk; the folder is then unchanged
 */
export async function takeBackup(options: TakeBackupOptions): Promise<TakenBackup> {
  const { folder, origin, isFull, fullEveryMs = Number.POSITIVE_INFINITY, nowMs, onNotice } = options;
  const unread = folder.newestFirst((problem) => onNotice(problem.message));
  const { value: newest } = await unread.next();
  if (newest !== undefined && newest.manifest.keyId !== null && folder.key === null) {
    throw new BackupError(
      `The backups in ${folder.path} are encrypted`,
      "Specify the key file, or use another folder for unencrypted backups. Nothing was changed.",
    );
  }
  const run = { ...options, source: await inspectSource(origin, nowMs()) };
  const { cluster } = run.source;
  const backups = newest === undefined ? [] : [newest];
  // Each manifest costs a request to an object store, and none before the cluster's newest backup is needed.
  while (cluster !== null && backups.at(-1)?.manifest.clusterId !== cluster.id) {
    const { value: older } = await unread.next();
    if (older === undefined) break;
    backups.push(older);
  }
  const backup = predecessorOf(backups, cluster);
  if (backup === undefined) return startFullBackup(run, undefined);
  const link = await findLink(backup, run);
  const { begunMs, logs } = backup.manifest;
  const isRequested = typeof isFull === "boolean" ? isFull : await isFull(backup);
  if (isRequested || nowMs() - begunMs >= fullEveryMs || (!backup.canAppend && logs.length >= MAX_LOG_OBJECTS)) {
    const fullBackup = await startFullBackup(run, { backup, link });
    // Extend the previous backup, so that every point between the two can be restored.
    if (link.isLinked) await continueBackup(backup, link.mark, run, endOf(fullBackup.backup.manifest));
    return fullBackup;
  }
  const continued = link.isLinked ? await continueBackup(backup, link.mark, run) : link.reason;
  if (typeof continued !== "string") return continued;
  const fullBackup = await startFullBackup(run, { backup, link });
  onNotice(`${backup.path} cannot be continued, so a new backup was started: ${continued}.`);
  return fullBackup;
}

async function findLink({ manifest }: Backup, { folder, origin, source }: Run): Promise<Link> {
  const { last, keyId, snapshot } = manifest;
  const unlinked = (reason: string) => ({ isLinked: false, reason }) as const;
  if (isOtherCluster(manifest, source.cluster))
    return unlinked(`the server now has another history, of cluster ${source.cluster?.id}`);
  if (keyId !== (folder.key?.id ?? null)) return unlinked("it has a different encryption key");
  if (last === null) {
    const hasSnapshot = (await listSnapshots(origin.disk, origin.snapshots)).some(({ zxid }) => zxid === snapshot.zxid);
    return hasSnapshot ? { isLinked: true, mark: null } : unlinked("the server no longer has its snapshot");
  }
  const name = `transaction 0x${zxidHex(last.zxid)}, the last one in the backup`;
  const mark = await findTransaction(origin.disk, origin.logs, last.zxid, last);
  if (mark === null) return unlinked(`the log no longer has ${name}`);
  // A standalone server whose whole directory was put back from a copy uses its zxids again.
  if (!(await isSameTransaction(origin.disk, origin.logs, mark, last)))
    return { ...unlinked(`the log has a different ${name}`), isForked: true };
  return { isLinked: true, mark };
}

/**
 * The size at which a backup starts a new log file. It is limited because each append recomputes the file's checksum.
 */
const MAX_LOG_BYTES = 16 * 1024 * 1024;

/**
 * Appends the origin's new transactions to an existing backup.
 * @param limit the last transaction to add
 * @returns the result, or a string with the reason why the backup cannot be continued
 */
async function continueBackup(
  backup: Backup,
  from: LogMark | null,
  run: Run,
  limit?: Zxid,
): Promise<TakenBackup | string> {
  const { manifest } = backup;
  const { source } = run;
  const after = endOf(manifest);
  try {
    // A lifecycle rule or a cleanup script deletes the oldest file first, which is the snapshot.
    await backup.checkPresence();
    const suffix = await readSuffix(source, { after, from, ...(limit === undefined ? {} : { limit }) });
    const { parts, isCurrent } = suffix;
    // The backup and the origin's log share no transaction, so the log is known to be complete only if it starts at the
    // very next zxid.
    if (from === null && parts.length > 0 && parts[0]?.first !== after + 1) return "it has no log to continue from";
    if (suffix.mayHideGap) return "the leader has changed, and the log cannot be shown to be complete";
    // The mark of a backup never changes, so that the last one from before an alarm stays trustworthy.
    const hasAlarm = (await alarmZxidDuring(run)) !== null;
    if (hasAlarm !== isMarked(backup))
      return hasAlarm ? "the server has an open digest alarm" : "it was taken under a digest alarm";
    const logs = await storeLogs(backup, parts, run);
    await commitRestorable(backup, parts, run, {
      ...manifest,
      checkedMs: coveredUntil(manifest.checkedMs, suffix, source),
      clusterId: manifest.clusterId ?? source.cluster?.id ?? null,
      committed: Math.max(manifest.committed, suffix.committed),
      logs,
      last: parts.at(-1)?.last ?? from,
    });
    return { backup, isNew: false, bytes: totalBytesOf(logs) - totalBytesOf(manifest.logs), isCurrent };
  } catch (error) {
    if (error instanceof DamagedDataError && (await hasSnapshotAfter(run.origin, after))) {
      // The cause is normally the gap that a SNAP sync leaves in the log. If the newest snapshot does not cover the
      // gap, the new backup fails too.
      return error instanceof LogGapError ? error.gap.reason : `${error.file}: ${error.problem}`;
    }
    // The backup is damaged, or would have an unresolved digest mismatch. Start a new backup, so that writes are
    // protected until the operator intervenes.
    if (error instanceof DamageError || error instanceof ConflictError) return error.problem;
    throw error;
  }
}

/** The zxid of an alarm that was open at the start of the run or is open now. Call it after the log has been read. */
async function alarmZxidDuring({ source, origin }: Run): Promise<Zxid | null> {
  return source.alarmZxid ?? readAlarmZxid(origin);
}

/**
 * Adds the origin's evidence about its digests to a manifest, loads the result as a restore would, and commits it.
 * @param parts the transactions that the manifest adds
 * @throws DamageError if the result cannot be restored
 */
async function commitRestorable(backup: Backup, parts: readonly LogPart[], run: Run, next: Manifest): Promise<void> {
  const { origin, canLoad = () => true } = run;
  let { accepted } = next;
  const served = next.alarmZxid === null ? origin.accepted?.() : undefined;
  for (const tree of [await readAcceptedDigest(origin.disk, origin.snapshots), served]) {
    if (tree !== undefined && tree.zxid >= (accepted?.zxid ?? next.snapshot.zxid)) accepted = tree;
  }
  const startsFile = ({ start }: LogPart) => start === logHeader().length;
  const manifest = {
    ...next,
    logStarts: [...next.logStarts, ...parts.filter(startsFile).map(({ first }) => first)],
    accepted,
  };
  if (canLoad(manifest))
    await loadBackup(backup.withManifest(manifest), endOf(manifest), () => run.signal?.throwIfAborted());
  await backup.commit(manifest);
}

async function hasSnapshotAfter({ disk, snapshots }: Origin, after: Zxid): Promise<boolean> {
  return (await listSnapshots(disk, snapshots)).some(({ zxid }) => zxid > after);
}

/**
 * Computes `Manifest.checkedMs`. If the origin is stopped or lagging, the backup covers only the time up to its last
 * transaction.
 */
function coveredUntil(coveredMs: number, { parts, isCurrent }: LogSuffix, { requestedMs }: Source): number {
  return Math.max(coveredMs, isCurrent ? requestedMs : 0, ...parts.map(({ latestMs }) => latestMs));
}

async function startFullBackup(run: Run, before: Predecessor | undefined): Promise<TakenBackup> {
  const { folder, nowMs } = run;
  const location = await folder.newLocation(nowMs());
  const result = await writeFullBackup(location, before, run).catch(async (error: unknown) => {
    await folder.abandon(location);
    if (!(error instanceof DamageError)) throw error;
    throw new BackupError(
      `A backup of ${run.origin.name} could not be restored, so it was discarded: ${error.problem}`,
      "Existing backups are intact. Back up another member, or check this one with `vivarium doctor`. See docs/operations/repair.md#digest-mismatches.",
      error,
    );
  });
  // The backup is complete, and stays even if this fails. Without its in-progress file, a partly deleted one would
  // look damaged.
  await folder.finish(location);
  return result;
}

async function writeFullBackup(
  location: BackupLocation,
  before: Predecessor | undefined,
  run: Run,
): Promise<TakenBackup> {
  const { folder, origin, source, nowMs } = run;
  const empty: Manifest = {
    origin: origin.name,
    begunMs: 0,
    checkedMs: 0,
    clusterId: source.cluster?.id ?? null,
    history: source.cluster?.id ?? "",
    committed: 0,
    snapshot: { name: "", bytes: 0, sha256: "", zxid: 0, wholeFrom: 0, latestMs: 0, znodes: 0 },
    logs: [],
    last: null,
    logStarts: [],
    accepted: null,
    alarmZxid: null,
    landmarks: [],
    keyId: folder.key?.id ?? null,
  };
  const backup = new Backup(location, empty);
  const { file, stored, survey } = await storeSnapshot(backup, run);
  // The only snapshot of a new ensemble is empty, so take the oldest nodes from the log in that case.
  const oldest = survey.oldest.length > 0 ? survey.oldest : await firstCreated(origin, file.zxid);
  const landmarks = oldest.map(landmarkOf);
  const begunMs = nowMs();
  const snapshotMark = await findTransaction(origin.disk, origin.logs, file.zxid);
  const suffix = await readSuffix(source, { after: file.zxid, from: snapshotMark });
  const { parts, end, committed, isCurrent } = suffix;
  const wholeFrom = survey.wholeFrom ?? end;
  if (end < wholeFrom) {
    throw new BackupError(
      `${file.path} is a fuzzy snapshot that needs the log up to 0x${zxidHex(wholeFrom)}, but the log ends at 0x${zxidHex(end)}`,
      "If the server is running, try again. Otherwise check it with `vivarium doctor`.",
    );
  }
  const last = parts.at(-1)?.last ?? snapshotMark;
  const lastChangeMs = last?.timeMs ?? survey.lastChangeMs;
  const successor = { landmarks, end, lastChangeMs, isCurrent };
  const history =
    before === undefined
      ? empty.history
      : ((await inheritedHistory(before, successor, run)) ?? location.directory.name);
  const logs = await storeLogs(backup, parts, run);
  // The earliest time at which the snapshot's state is known to have been reached.
  const latestMs = snapshotMark?.timeMs ?? parts[0]?.earliestMs ?? (isCurrent ? source.requestedMs : begunMs);
  await commitRestorable(backup, parts, run, {
    ...empty,
    begunMs,
    checkedMs: coveredUntil(lastChangeMs, suffix, source),
    history,
    committed,
    snapshot: { ...stored, zxid: file.zxid, wholeFrom, latestMs, znodes: survey.znodes },
    logs,
    last,
    alarmZxid: await alarmZxidDuring(run),
    landmarks,
  });
  return { backup, isNew: true, bytes: stored.bytes + totalBytesOf(logs), isCurrent };
}

/** The history of the predecessor if the new backup continues it, or else null. @throws BackupError, see `continuesHistory` */
async function inheritedHistory(
  { backup, link }: Predecessor,
  successor: Pick<Successor, "landmarks" | "end" | "lastChangeMs" | "isCurrent">,
  { folder, origin, source }: Run,
): Promise<string | null> {
  const { history, landmarks, keyId, snapshot } = backup.manifest;
  // A shared transaction is stronger evidence than the oldest nodes, which may all have been deleted since.
  if (link.isLinked && link.mark !== null && successor.end >= link.mark.zxid) return history;
  // A backup that started before the first node was created has its oldest nodes in its log.
  const isInLog = landmarks.length === 0 && keyId === (folder.key?.id ?? null);
  const logged = isInLog ? await firstCreated({ disk: backup, logs: backup.path }, snapshot.zxid) : [];
  const isSame = continuesHistory(backup, [...landmarks, ...logged.map(landmarkOf)], {
    ...successor,
    originName: origin.name,
    cluster: source.cluster,
    syncedEpoch: Math.max(source.currentEpoch ?? 0, zxidEpoch(source.status?.committed ?? 0)),
    isForked: !link.isLinked && link.isForked === true,
  });
  return isSame ? history : null;
}

/** Copies the newest snapshot that is intact. */
async function storeSnapshot(backup: Backup, options: TakeBackupOptions) {
  const { origin, onNotice } = options;
  const files = await listSnapshots(origin.disk, origin.snapshots);
  for (const file of files) {
    try {
      const name = basename(file.path);
      const stored = await backup.store(name, chunksOf(file, options));
      const survey: SnapshotSummary = await surveySnapshot(backup, { ...file, path: `${backup.path}/${name}` });
      return { file, stored, survey };
    } catch (error) {
      if (!isBadContent(error)) throw error;
      await backup.discard(basename(file.path));
      onNotice(`${file.path} is not usable (${error.message}); trying the previous snapshot.`);
    }
  }
  throw new BackupError(
    `${origin.name} has no ${files.length === 0 ? "" : "usable "}snapshot`,
    "Specify a server's dataDir, its zoo.cfg, or the address of its admin server.",
  );
}

async function* chunksOf({ path }: SnapshotFile, { origin, onProgress, signal }: TakeBackupOptions) {
  const file = await origin.disk.open(path, "read");
  try {
    const totalBytes = await file.size();
    let doneBytes = 0;
    for await (const chunk of fileChunks(file)) {
      signal?.throwIfAborted();
      yield chunk;
      doneBytes += chunk.length;
      onProgress?.(basename(path), doneBytes, totalBytes);
    }
  } finally {
    await file.close();
  }
}

/**
 * Copies parts of the origin's log into the backup.
 * @returns all logs of the backup
 */
async function storeLogs(backup: Backup, parts: readonly LogPart[], options: TakeBackupOptions): Promise<StoredLog[]> {
  const { origin, signal } = options;
  const logs = [...backup.manifest.logs];
  for (const part of parts) {
    signal?.throwIfAborted();
    const { first, last, earliestMs, latestMs } = part;
    const added = { first, through: last.zxid, earliestMs, latestMs };
    const chunks = logPartChunks(origin.disk, part);
    const before = logs.at(-1);
    if (before === undefined || !backup.canAppend || before.bytes >= MAX_LOG_BYTES) {
      logs.push({ ...(await backup.store(`log.${zxidHex(first)}`, withLogHeader(chunks))), ...added });
    } else {
      logs.splice(-1, 1, { ...(await backup.store(before.name, chunks, before)), ...mergeRanges(before, added) });
    }
  }
  return logs;
}

async function* withLogHeader(records: AsyncIterable<Uint8Array>) {
  yield logHeader();
  yield* records;
}

function mergeRanges(before: Omit<StoredLog, keyof StoredFile>, added: Omit<StoredLog, keyof StoredFile>) {
  return {
    first: before.first,
    through: added.through,
    earliestMs: Math.min(before.earliestMs, added.earliestMs),
    latestMs: Math.max(before.latestMs, added.latestMs),
  };
}

const totalBytesOf = (files: readonly { readonly bytes: number }[]) => files.reduce((sum, { bytes }) => sum + bytes, 0);
