/** Keeps a server that runs alone from forking the history of an ensemble. See docs/operations/repair.md#diverged-histories. */
import { join } from "node:path";
import { CONFIG_PATH, makeZxid, parseMembership, type VersionedMembership, zxidCounter } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { ConfigError, isOnlyVoter, type ServerConfig } from "../config/index.ts";
import { type DataDirectories, LogContinuity, readClusterId, readEpochs, readSmallFile } from "../storage/index.ts";
import type { DataTree } from "../tree/index.ts";

export interface LoadedDirectory {
  readonly disk: Disk;
  readonly directories: DataDirectories;
  readonly tree: DataTree;
}

/**
 * Whether the operator has configured this server to commit alone: it is standalone, or the only voter of a static
 * membership. That is also what remains of a member's configuration that has lost the other `server.N` lines.
 */
export function isConfiguredAlone(config: ServerConfig): boolean {
  return !config.isDistributed || (hasStaticMembership(config) && hasOnlyVoter(config));
}

/** Whether the operator has written the membership, rather than a server. */
export function hasStaticMembership({ membership, given }: ServerConfig): boolean {
  return membership.version === 0 || !given.has("dynamicConfigFile");
}

/** Whether this server is the only voter of the configured membership, and of a proposed one. */
export function hasOnlyVoter({ id, membership, nextMembership: latest = membership }: ServerConfig): boolean {
  return isOnlyVoter(membership.members, id) && isOnlyVoter(latest.members, id);
}

/**
 * Checks that a server that is configured alone may use a directory. It changes no file.
 * @throws ConfigError if the directory's latest membership had other voters
 * @throws StorageError
 */
export async function refuseMemberDirectory(config: ServerConfig, loaded: LoadedDirectory): Promise<void> {
  if (!(await hadOtherVoters(config, loaded))) return;
  const { file } = config;
  const message = `${loaded.directories.dataDir} belongs to a member of an ensemble, but no other voter is configured; this server alone would fork the ensemble's history`;
  const remedy =
    file === undefined
      ? "put this server's settings in a zoo.cfg and run `vivarium recover zoo.cfg`"
      : `run \`vivarium recover ${file}\``;
  const hint = `Restore the server.N lines or dynamicConfigFile (ZOO_SERVERS in a container). To continue with this server alone, ${remedy}. Nothing was changed.`;
  throw new ConfigError([{ file, line: undefined, key: "dataDir", message, hint }]);
}

async function hadOtherVoters({ isDistributed, id }: ServerConfig, loaded: LoadedDirectory): Promise<boolean> {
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
  // The watermark file was removed, or records no membership.
  if (!(await hasIdFromLeader(loaded, currentEpoch))) return false;
  const { members } = membershipInTree(tree);
  if (!isDistributed) return !isOnlyVoter(members, (await readMyId(loaded)) ?? members[0]?.id);
  // An ensemble of one has such files too, so only the tree can show other voters. After `recover` or `restore`, it may
  // still list those of the old history.
  const origin = (await readClusterId(disk, directories.snapshots))?.origin;
  return members.length > 0 && !isOnlyVoter(members, id) && (origin?.baseZxid ?? 0) <= 0;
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
export function membershipInTree({ nodes }: DataTree): VersionedMembership {
  const node = nodes.findPath(CONFIG_PATH);
  const membership = parseMembership(Buffer.from((node < 0 ? null : nodes.data(node)) ?? []).toString());
  return "problem" in membership ? { members: [], groups: new Map(), weights: new Map(), version: 0 } : membership;
}

async function readMyId({ disk, directories }: LoadedDirectory): Promise<number | undefined> {
  const myid = await readSmallFile(disk, join(directories.dataDir, "myid"));
  return myid === null ? undefined : Number.parseInt(Buffer.from(myid, "latin1").toString().trim(), 10);
}
