/** Keeps a standalone server from forking the history of an ensemble. See docs/operations/cluster-identity.md. */
import { join } from "node:path";
import { CONFIG_PATH, makeZxid, parseMembership, zxidCounter } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { ConfigError, isOnlyVoter, type ServerConfig } from "../config/index.ts";
import { type DataDirectories, LogContinuity, readClusterId, readEpochs, readSmallFile } from "../storage/index.ts";
import type { DataTree } from "../tree/index.ts";

interface LoadedDirectory {
  readonly disk: Disk;
  readonly directories: DataDirectories;
  readonly tree: DataTree;
}

/**
 * Checks that a standalone server may use a directory. It changes no file.
 * @throws ConfigError if the directory's latest membership had other voters
 * @throws StorageError
 */
export async function refuseMemberDirectory({ file }: ServerConfig, loaded: LoadedDirectory): Promise<void> {
  if (!(await hadOtherVoters(loaded))) return;
  const message = `${loaded.directories.dataDir} belongs to a member of an ensemble, but no other server is configured; a standalone server would fork the ensemble's history`;
  const remedy =
    file === undefined
      ? "put this server's settings in a zoo.cfg and run `vivarium recover zoo.cfg`"
      : `run \`vivarium recover ${file}\``;
  const hint = `Restore the server.N lines or dynamicConfigFile (ZOO_SERVERS in a container). To continue with this server alone, ${remedy}. Nothing was changed.`;
  throw new ConfigError([{ file, line: undefined, key: "dataDir", message, hint }]);
}

async function hadOtherVoters(loaded: LoadedDirectory): Promise<boolean> {
  const { disk, directories, tree } = loaded;
  const { acceptedEpoch, currentEpoch } = await readEpochs(disk, directories.snapshots);
  const { watermark, hasForeignEpoch } = await LogContinuity.read(disk, directories);
  const lastZxid = tree.lastProcessedZxid;
  const hasForeignWrites = watermark?.isClean && lastZxid > watermark.zxid && zxidCounter(lastZxid) > 0;
  // Apache ZooKeeper has used the directory since, with a membership that Vivarium's files do not describe.
  if (hasForeignEpoch || hasForeignWrites) return false;
  if (acceptedEpoch === 0 && currentEpoch === 0) {
    // A copy of a log directory has a watermark file too. Only a member that lost its epoch files has the cluster ID.
    return watermark?.hasOtherVoters === true && (await hasIdFromLeader(loaded, currentEpoch));
  }
  if (watermark?.hasOtherVoters !== undefined) return watermark.hasOtherVoters;
  // The watermark file was removed, or is from a build before 1.0.
  return (await hasIdFromLeader(loaded, currentEpoch)) && !(await isOnlyVoterInTree(loaded));
}

/** Whether the cluster ID was stored in the latest term, rather than by `vivarium restore` or `vivarium recover`. */
async function hasIdFromLeader({ disk, directories, tree }: LoadedDirectory, currentEpoch: number): Promise<boolean> {
  const clusterId = await readClusterId(disk, directories.snapshots);
  if (clusterId === null || clusterId.epoch < Math.max(currentEpoch, 1)) return false;
  const { origin, epoch } = clusterId;
  const isNewHistory =
    origin?.epoch === epoch && (origin.baseZxid > 0 || tree.lastProcessedZxid === makeZxid(epoch, 0));
  return !isNewHistory;
}

/** Only a reconfig logs `/zookeeper/config`, so a static membership is missing from it until the next snapshot. */
async function isOnlyVoterInTree({ disk, directories, tree: { nodes } }: LoadedDirectory): Promise<boolean> {
  const node = nodes.findPath(CONFIG_PATH);
  const membership = parseMembership(Buffer.from((node < 0 ? null : nodes.data(node)) ?? []).toString());
  if ("problem" in membership) return false;
  const myid = await readSmallFile(disk, join(directories.dataDir, "myid"));
  return isOnlyVoter(membership.members, myid === null ? membership.members[0]?.id : Number.parseInt(myid, 10));
}
