/** `vivarium purge`: deletes the old snapshots and logs of a stopped server, like Apache's zkCleanup.sh. */

import { ProtocolError } from "@vivarium/core/jute";
import { type Zxid, zxidHex } from "@vivarium/core/protocol";
import { type Disk, NodeDisk } from "@vivarium/core/runtime";
import { BackupError } from "@vivarium/server/internal/backup";
import {
  checkDataDirectory,
  DataDirectories,
  deleteFiles,
  findPurgeable,
  MIN_SNAP_RETAIN_COUNT,
  readSnapshot,
  type SnapshotFile,
} from "@vivarium/server/internal/storage";
import { DataTree, SnapshotLoader } from "@vivarium/server/internal/tree";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";
import { explain } from "../backup/backup-command.ts";
import { readPlace } from "../backup/places.ts";

const options: readonly OptionSpec[] = [
  {
    name: "keep",
    short: "n",
    value: "N",
    doc: `Intact snapshots to keep, at least ${MIN_SNAP_RETAIN_COUNT} (default: autopurge.snapRetainCount)`,
  },
  { name: "dry-run", doc: "Only list the files" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Deletes the old snapshots and transaction logs of a stopped server.

  vivarium purge zoo.cfg|DIR

${optionsHelp(options)}

It first loads the data as the server would, which takes as much memory, and deletes nothing if that fails.
A running server purges by itself with autopurge.purgeInterval. To delete old backups, use vivarium backup purge.
`;

function readPlan(line: CommandLine) {
  const [place, ...others] = line.operands;
  if (place === undefined || others.length > 0) throw new UsageError("name one zoo.cfg or data directory.");
  const range = { name: "keep", from: MIN_SNAP_RETAIN_COUNT, to: 2 ** 31 - 1, otherwise: MIN_SNAP_RETAIN_COUNT };
  return { place, keep: line.has("keep") ? wholeNumber(line, range) : undefined, isDryRun: line.has("dry-run") };
}

export async function purgeCommand({
  words,
  terminal,
}: {
  words: readonly string[];
  terminal: Terminal;
}): Promise<ExitCode> {
  const plan = await planOf({ name: "purge", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const progress = new ProgressLine(terminal);
  try {
    const disk = new NodeDisk();
    const { dataDir, dataLogDir, snapRetainCount = MIN_SNAP_RETAIN_COUNT } = await readPlace(plan.place);
    const directories = await DataDirectories.open({
      disk,
      dataDir,
      dataLogDir,
      autoCreate: false,
      holder: "vivarium purge",
    });
    try {
      await requireRecoverable(disk, directories, (warning) => progress.note(warning));
      const keep = plan.keep ?? Math.max(snapRetainCount, MIN_SNAP_RETAIN_COUNT);
      const files = await findPurgeable(disk, directories, keep, isIntact);
      if (!plan.isDryRun) await deleteFiles(disk, files);
      for (const file of files) terminal.print(`${file}\n`);
      progress.note(`${plan.isDryRun ? "Files to delete" : "Files deleted"}: ${files.length}.`);
      return ExitCode.ok;
    } finally {
      await directories.release();
    }
  } catch (error) {
    return explain("purge", error, progress);
  }
}

/** If the newest files are bad, the old ones may be the last good copy. @throws BackupError, StorageError */
async function requireRecoverable(disk: Disk, directories: DataDirectories, onWarning: (message: string) => void) {
  const mismatches: Zxid[] = [];
  const treeOptions = {
    extendedTypes: true,
    emulate353Ttl: false,
    digest: true,
    onDigestMismatch(zxid: Zxid) {
      mismatches[0] ??= zxid;
    },
  };
  await checkDataDirectory<DataTree>({
    disk,
    directories,
    onWarning,
    state: {
      createEmpty: () => new DataTree(treeOptions),
      createSink: (zxid) => new SnapshotLoader(treeOptions, zxid),
      apply: (tree, txn) => void tree.apply(txn),
    },
  });
  if (mismatches[0] === undefined) return;
  throw new BackupError(
    `${directories.dataDir} has a digest mismatch at 0x${zxidHex(mismatches[0])}, so its older files may be the last good copy`,
    "Nothing was deleted. Run `vivarium doctor` on it.",
  );
}

/** Reads the whole file, so that a corrupt snapshot does not count among those kept. */
async function isIntact(disk: Disk, snapshot: SnapshotFile): Promise<boolean> {
  const ignore = () => {};
  try {
    await readSnapshot(disk, snapshot, { session: ignore, acl: ignore, node: ignore, digest: ignore });
    return true;
  } catch (error) {
    if (error instanceof ProtocolError || String((error as { code?: unknown }).code).startsWith("Z_")) return false;
    throw error;
  }
}
