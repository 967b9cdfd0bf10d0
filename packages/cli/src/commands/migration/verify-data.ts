import { nodeKind, ROLES_PATH, readTxn, type Zxid } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import {
  DataDirectories,
  LogContinuity,
  loadNewestSnapshot,
  readDigestEvidence,
  readTxnLog,
  refuseNewerFiles,
  refuseUnfinishedRepair,
  StorageError,
} from "@vivarium/server/internal/storage";
import { type DataTree, judgeMismatches, NONE, SnapshotLoader } from "@vivarium/server/internal/tree";

export type VerifyConfig = Pick<ServerConfig, "dataDir" | "dataLogDir" | "extendedTypesEnabled" | "emulate353TtlNodes">;

export interface VerifiedData {
  readonly znodes: number;
  /** The memory that the tree takes. */
  readonly treeBytes: number;
  /** The last transaction that was read. */
  readonly zxid: Zxid;
  /** The first transaction with an unresolved digest mismatch, or null if the tree is right. */
  readonly differsAt: Zxid | null;
  /** Whether an Apache server without a UTF-8 locale has hashed non-ASCII paths for these files. */
  readonly hasOtherLocale: boolean;
  /** The size of the largest node's data in the snapshot, or of the largest transaction after it. */
  readonly largestRecordBytes: number;
  readonly hasTtlNodes: boolean;
  readonly hasRoles: boolean;
  /** Whether a tenant is defined, even a removed one. */
  readonly hasTenants: boolean;
  /** The schemes used in the nodes' ACLs, sorted. */
  readonly aclSchemes: readonly string[];
}

/**
 * Verifies a server's files by rebuilding the tree from them. It checks the snapshot and log checksums, that there are
 * no gaps, and the leader's digest after each transaction. Nothing is changed, and the server may be running.
 *
 * @param through the last zxid that the server reports; later transactions may be partly written
 * @throws StorageError if a file is missing or damaged
 */
export async function verifyData(config: VerifyConfig, through: Zxid): Promise<VerifiedData> {
  const disk = new NodeDisk();
  const { snapshots, logs } = new DataDirectories(config);
  await refuseNewerFiles(disk, snapshots, logs);
  // Apache ZooKeeper ignores the repair state file, and would vote with the incomplete data.
  await refuseUnfinishedRepair(disk, { snapshots });
  const evidence = await readDigestEvidence(disk, { snapshots, logs });
  const treeOptions = {
    extendedTypes: config.extendedTypesEnabled,
    emulate353Ttl: config.emulate353TtlNodes,
    digest: true,
    acceptedDigest: evidence.accepted,
  };
  const continuity = await LogContinuity.read(disk, { snapshots, logs });
  const snapshot = await loadNewestSnapshot({
    disk,
    directory: snapshots,
    onWarning: () => {},
    createSink: (zxid) => new SnapshotLoader(treeOptions, zxid),
  });
  if (snapshot === null) {
    throw new StorageError(snapshots, "there is no snapshot", "Check dataDir: no server has stored data in it.");
  }
  const tree = snapshot.state;
  const after = snapshot.file.zxid;
  let largestRecordBytes = largestDataBytes(tree);
  if (through > after) {
    await readTxnLog({
      disk,
      directory: logs,
      after,
      through,
      continuity,
      visit(entry) {
        largestRecordBytes = Math.max(largestRecordBytes, entry.remaining);
        tree.apply(readTxn(entry));
        return true;
      },
    });
  }
  const differsAt = judgeMismatches(tree.digests.mismatchRuns, evidence).unresolved?.zxid ?? null;
  return {
    znodes: tree.nodes.size,
    treeBytes: tree.memoryBytes,
    zxid: tree.lastProcessedZxid,
    differsAt,
    hasOtherLocale: tree.digests.hasMatchedOtherLocale,
    largestRecordBytes,
    hasRoles: tree.nodes.findPath(ROLES_PATH) !== NONE,
    hasTenants: !tree.tenants.isEmpty,
    ...featuresOf(tree, config),
  };
}

function largestDataBytes({ nodes }: DataTree): number {
  let largest = 0;
  const root = nodes.findPath("/");
  for (let id = root; id !== NONE; id = nodes.nextInSubtree(id, root))
    largest = Math.max(largest, nodes.dataLength(id));
  return largest;
}

function featuresOf(tree: DataTree, config: VerifyConfig): Pick<VerifiedData, "hasTtlNodes" | "aclSchemes"> {
  const { nodes, acls, sessions } = tree;
  // TTL nodes must be found regardless of the configuration. Session IDs of server 255 have the same high byte as the
  // ephemeralOwner of a TTL node, so owners that are open sessions are excluded below.
  const rules = { extendedTypes: true, emulate353Ttl: config.emulate353TtlNodes };
  const aclIds = new Set<number>();
  let hasTtlNodes = false;
  const root = nodes.findPath("/");
  for (let id = root; id !== NONE; id = nodes.nextInSubtree(id, root)) {
    const owner = nodes.owner(id);
    hasTtlNodes ||= nodeKind(owner, rules) === "ttl" && !sessions.has(owner);
    aclIds.add(nodes.aclId(id));
  }
  const schemes = [...aclIds].flatMap((aclId) => acls.get(aclId).flatMap(({ id }) => id.scheme ?? []));
  return { hasTtlNodes, aclSchemes: [...new Set(schemes)].sort() };
}
