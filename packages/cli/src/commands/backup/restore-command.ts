import { randomBytes } from "node:crypto";
import { basename } from "node:path";
import type { ClientOptions } from "@vivarium/client";
import { CONFIG_PATH, type Member, parseMembership, pathProblem, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import { isWildcardAddress, NodeClock, NodeDisk } from "@vivarium/core/runtime";
import {
  type Backup,
  BackupError,
  endOf,
  findRestorePoint,
  loadBackup,
  type RestorePoint,
  restoreDirectory,
} from "@vivarium/server/internal/backup";
import { findDeleteSeries } from "@vivarium/server/internal/data-files";
import type { NewHistory, NewHistorySettings } from "@vivarium/server/internal/storage";
import { type DataTree, NONE } from "@vivarium/server/internal/tree";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";
import { applyArguments, readIdentityWithDigest, rejectChroot } from "../client-options.ts";
import { reportDeletes } from "../files/partial-restore.ts";
import { describeNewHistory, readNewHistorySettings } from "../new-history-options.ts";
import { readPoint } from "../times.ts";
import { reportError } from "./backup-command.ts";
import { type DataLocation, isUrl, openFolder, readDataLocation, readKey } from "./locations.ts";

interface SubtreeTarget {
  readonly subtree: string;
  readonly hosts: string;
  readonly isPruned: boolean;
  readonly isConfirmed: boolean;
  readonly identity: ClientOptions;
  readonly applyArguments: readonly string[];
}

interface Plan {
  readonly folder: string;
  readonly to: string | SubtreeTarget;
  readonly allowsOtherEnsemble: boolean;
  readonly allowsPartial: boolean;
  readonly restorePoint: RestorePoint | undefined;
  readonly backupName: string | undefined;
  readonly keyFile: string | undefined;
  readonly history: NewHistorySettings;
}

/**
 * `vivarium restore`: point-in-time restore, either into a new data directory or of one subtree into a running
 * ensemble.
 */
export async function restoreCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const plan = await readPlan(line);
  const progress = new ProgressLine(terminal);
  try {
    const { backup, tree, lastEpoch, alarmZxid } = await load(plan, progress);
    if (!(await checkDeletes(plan, backup, tree, progress))) return ExitCode.unexpected;
    if (typeof plan.to !== "string") {
      const { restoreSubtree } = await import("./restore-subtree.ts");
      return await restoreSubtree({ ...plan.to, allowsOtherEnsemble: plan.allowsOtherEnsemble, tree, terminal });
    }
    const location = await readDataLocation(plan.to);
    if (!plan.allowsOtherEnsemble) requireSameEnsemble(tree, location.membership?.members ?? []);
    await writeDirectory({ ...location, ...plan.history, tree, lastEpoch, alarmZxid }, progress);
    return ExitCode.ok;
  } catch (error) {
    return reportError("restore", error, progress);
  }
}

/**
 * Returns false if a subtree would be restored in the middle of a recursive delete. A whole tree gets only a warning,
 * because some client of a busy ensemble may be in a recursive delete at every point.
 */
async function checkDeletes(plan: Plan, backup: Backup, tree: DataTree, progress: ProgressLine): Promise<boolean> {
  const subtree = typeof plan.to === "string" ? undefined : plan.to.subtree;
  if (subtree === undefined && plan.restorePoint === undefined) return true;
  const print = (line: string) => progress.note(line);
  try {
    const series = await findDeleteSeries({ disk: backup, logs: backup.path }, subtree ?? "/", tree.lastProcessedZxid);
    if (subtree === undefined && series?.ancestor === undefined) return true;
    return reportDeletes(series, { isAllowed: plan.allowsPartial || subtree === undefined, print });
  } catch (error) {
    // Damage after the restore point does not spoil the restore.
    if (!(error instanceof BackupError)) throw error;
    print(`Warning: could not check whether this point is inside a recursive delete: ${error.problem}.`);
    return true;
  }
}

export interface SingleMemberRestore extends DataLocation {
  /** A backup folder, or s3://BUCKET/PREFIX. */
  readonly from: string;
  /** As for `--at`, `--backup` and `--key-file`. */
  readonly at?: string | undefined;
  readonly backupName?: string | undefined;
  readonly keyFile?: string | undefined;
}

/**
 * Restores the first member of a new ensemble, from which the other members will sync. The cluster ID is random, so
 * that two ensembles that were restored from the same backup refuse each other's members.
 * @throws BackupError, UsageError, StorageError
 */
export async function restoreSingleMember(options: SingleMemberRestore, terminal: Terminal): Promise<NewHistory> {
  const { from, at, backupName, keyFile, dataDir, dataLogDir } = options;
  const progress = new ProgressLine(terminal);
  const { tree, lastEpoch, alarmZxid } = await load(
    { folder: from, restorePoint: readRestorePoint(at), backupName, keyFile },
    progress,
  );
  return writeDirectory({ tree, lastEpoch, alarmZxid, dataDir, dataLogDir, salt: randomBytes(16) }, progress);
}

async function writeDirectory(
  options: Omit<Parameters<typeof restoreDirectory>[0], "disk" | "clock">,
  progress: ProgressLine,
): Promise<NewHistory> {
  const { nodes, lastProcessedZxid } = options.tree;
  const history = await restoreDirectory({ ...options, disk: new NodeDisk(), clock: new NodeClock() });
  const znodes = `${nodes.size.toLocaleString("en-US")} znodes`;
  progress.note(`Restored ${znodes} as of transaction 0x${zxidHex(lastProcessedZxid)}: ${history.snapshotPath}`);
  progress.note(describeNewHistory(history));
  if (typeof options.alarmZxid === "number")
    progress.note(
      "The server will start with an open digest alarm. To accept the data, set digest.onMismatch=log for one start.",
    );
  return history;
}

/** Checks that the membership in the backup's /zookeeper/config shares at least one address with the target's. */
function requireSameEnsemble({ nodes }: DataTree, members: readonly Member[]): void {
  const node = nodes.findPath(CONFIG_PATH);
  const backupMembership = parseMembership(node === NONE ? "" : Buffer.from(nodes.data(node) ?? []).toString());
  const [backupAddresses, targetAddresses] = [
    addressesOf("problem" in backupMembership ? [] : backupMembership.members),
    addressesOf(members),
  ];
  if (
    backupAddresses.length === 0 ||
    targetAddresses.length === 0 ||
    backupAddresses.some((address) => targetAddresses.includes(address))
  )
    return;
  throw new BackupError(
    `The backup appears to be from a different ensemble, whose servers were ${backupAddresses.join(", ")}`,
    "Nothing was changed. If this is intended, for example on new machines, add --another-ensemble.",
  );
}

const addressesOf = (members: readonly Member[]) =>
  members
    .flatMap(({ addresses }) => addresses)
    .filter(({ host }) => !isWildcardAddress(host))
    .map(({ host, quorumPort }) => `${host}:${quorumPort}`);

async function load(
  { folder: path, restorePoint, backupName, keyFile }: Pick<Plan, "folder" | "restorePoint" | "backupName" | "keyFile">,
  progress: ProgressLine,
) {
  const folder = await openFolder(path, await readKey(keyFile));
  const backups = await folder.backups(({ problem }, isNewest) => {
    // When the newest backup is requested, do not silently fall back to older data.
    if (isNewest && restorePoint === undefined && backupName === undefined)
      throw new BackupError(
        problem,
        "This is the newest backup. Run `vivarium backup list` for advice, and for the older restore points that --at accepts.",
      );
    progress.note(`${problem}. Trying the other backups.`);
  });
  const candidates = backups.filter(({ name }) => backupName === undefined || name === basename(backupName));
  if (candidates.length === 0 && backupName !== undefined) {
    throw new BackupError(`${path} has no backup ${backupName}`, "`vivarium backup list` shows the names.");
  }
  const { backup, through, warnings } = await findRestorePoint(candidates, restorePoint);
  for (const warning of warnings) progress.note(`Warning: ${warning}`);
  if (isUrl(path)) progress.note(`Downloading ${backup.path}.`);
  const { tree } = await loadBackup(backup, through, (file) => progress.bar(`reading ${file}`, 0));
  progress.clear();
  const lastEpoch = Math.max(...backups.map(({ manifest }) => zxidEpoch(endOf(manifest))));
  return { backup, tree, lastEpoch, alarmZxid: backup.manifest.alarmZxid };
}

async function readPlan(line: CommandLine): Promise<Plan> {
  const [folder = ""] = line.operands;
  return {
    folder,
    to: await readTarget(line),
    allowsOtherEnsemble: line.has("another-ensemble"),
    allowsPartial: line.has("allow-partial"),
    restorePoint: readRestorePoint(line.value("at")),
    backupName: line.value("backup"),
    keyFile: line.value("key-file"),
    history: readNewHistorySettings(line),
  };
}

async function readTarget(line: CommandLine): Promise<string | SubtreeTarget> {
  const [to, subtree, hosts] = ["to", "subtree", "server"].map((name) => line.value(name));
  if (subtree === undefined && hosts === undefined) {
    if (to === undefined) throw new UsageError("no destination. Pass --to DIR, or --subtree PATH --server HOSTS.");
    if (isUrl(to)) throw new UsageError("--to must be a data directory or a zoo.cfg, not a URL.");
    const misplaced = ["prune", "no-preserve-root"].find((name) => line.has(name));
    if (misplaced !== undefined) throw new UsageError(`--${misplaced} applies only to --subtree, not to --to.`);
    return to;
  }
  if (subtree === undefined || hosts === undefined || to !== undefined) {
    throw new UsageError("--subtree PATH and --server HOSTS must be used together, and without --to.");
  }
  const misplaced = ["keep-sessions", "epoch-increment"].find((name) => line.has(name));
  if (misplaced !== undefined) throw new UsageError(`--${misplaced} applies only to --to, not to --subtree.`);
  rejectChroot(hosts);
  const problem = pathProblem(subtree);
  if (problem !== undefined) throw new UsageError(`--subtree ${subtree}: expected a path such as /app; ${problem}.`);
  return {
    subtree,
    hosts,
    isPruned: line.has("prune"),
    isConfirmed: line.has("yes"),
    applyArguments: applyArguments(line),
    identity: await readIdentityWithDigest(line),
  };
}

function readRestorePoint(text: string | undefined): RestorePoint | undefined {
  if (text === undefined) return undefined;
  const point = readPoint(text);
  return "zxid" in point ? point : { timeMs: point.wallMs };
}
