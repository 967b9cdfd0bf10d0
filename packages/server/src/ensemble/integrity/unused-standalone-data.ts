/**
 * Lets a server that ran standalone without storing anything start as an empty member. Its sessions and failed writes
 * are a history of their own, which every other such server would refuse. See docs/operations/repair.md#diverged-histories.
 *
 *   repair state file written ─► files quarantined ─► empty snapshot ─► state file removed
 *
 * This is no repair: it needs no leader, and the member votes afterwards. The state file only lets the next start
 * finish the steps after a crash.
 */
import { isDeepStrictEqual } from "node:util";
import { CONFIG_PATH, PROC_PATH, QUOTA_PATH, zxidHex } from "@vivarium/core/protocol";
import type { Logger } from "@vivarium/core/runtime";
import type { Database, ServerEnvironment } from "../../service/index.ts";
import {
  clusterIdOf,
  nextQuarantineName,
  quarantineFiles,
  type RepairState,
  readClusterId,
  readRepairState,
  readWatermark,
  removeRepairState,
  writeRepairState,
} from "../../storage/index.ts";
import { DataTree, NONE } from "../../tree/index.ts";
import type { LoadedData } from "./member-repair.ts";

export interface UnusedStandaloneDataOptions {
  readonly environment: ServerEnvironment;
  readonly logger: Logger;
  readonly database: Database;
}

/**
 * Loads a member's data at startup. If that data is unused, moves it to a quarantine and loads the empty state instead.
 *
 * @param load loads the tree and the epochs from the files
 * @throws StorageError, or what `load` throws
 */
export async function loadWithoutUnusedStandaloneData(
  options: UnusedStandaloneDataOptions,
  load: () => Promise<LoadedData>,
): Promise<LoadedData> {
  const { disk, clock } = options.environment;
  const { directories } = options.database.storage;
  const unfinished = await readRepairState(disk, directories);
  if (unfinished?.cause === "standalone" && unfinished.step !== "undo") await setAside(options, unfinished);
  const loaded = await load();
  if (loaded.lastProcessedZxid <= 0 || !(await isUnused(options))) return loaded;
  const quarantine = await nextQuarantineName(disk, directories, "standalone", clock.wallMs());
  const state: RepairState = {
    cause: "standalone",
    reason: `it ran standalone up to zxid 0x${zxidHex(loaded.lastProcessedZxid)} without changing a znode`,
    step: "quarantine",
    quarantine,
    original: quarantine,
    epochsLost: false,
  };
  await writeRepairState(disk, directories, state);
  await setAside(options, state);
  return load();
}

/** Whether the server has never accepted an epoch, was not restored, and has the initial tree. */
async function isUnused({ environment: { disk }, database }: UnusedStandaloneDataOptions): Promise<boolean> {
  const { tree, storage } = database;
  if (storage.epochs.acceptedEpoch > 0) return false;
  const initial = new DataTree({ extendedTypes: false, emulate353Ttl: false, digest: tree.digestEnabled });
  if (tree.nodeCount !== initial.nodeCount || !isDeepStrictEqual(builtInNodes(tree), builtInNodes(initial)))
    return false;
  const clusterId = await readClusterId(disk, storage.directories.snapshots);
  // This comes first, because the watermark also records a replacement for a snapshot whose logs were removed.
  if (clusterId?.startedEmpty) return true;
  // `vivarium restore` and `recover` record an origin. The admin command `restore` replaces the state with a snapshot,
  // which the watermark records. If that snapshot has zxid 0, only the ID that was derived from it shows the restore.
  const { watermark } = await readWatermark(disk, storage.directories);
  return clusterId?.origin == null && !watermark?.replacedAt.length && clusterId?.id !== clusterIdOf(initial);
}

/** The state of the znodes that every tree starts with. A deleted child leaves its trace in the parent's Stat. */
function builtInNodes({ nodes, acls }: DataTree): unknown[] {
  return ["/", PROC_PATH, QUOTA_PATH, CONFIG_PATH].map((path) => {
    const node = nodes.findPath(path);
    return node === NONE ? null : { stat: nodes.stat(node), acl: acls.get(nodes.aclId(node)) };
  });
}

async function setAside(
  { environment, logger, database }: UnusedStandaloneDataOptions,
  state: RepairState,
): Promise<void> {
  const { disk } = environment;
  const { storage } = database;
  const { directories } = storage;
  if (state.step === "quarantine") await storage.withFilesClosed(() => quarantineFiles(disk, directories, state));
  // With db.autocreate=false, a member without a snapshot would not vote.
  await database.load();
  await database.takeSnapshot();
  await removeRepairState(disk, directories);
  logger.info("this server has no data to keep, so it moved its files to quarantine and starts empty", {
    reason: state.reason,
    quarantine: state.quarantine,
  });
}
