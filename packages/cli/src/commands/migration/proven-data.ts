/**
 * What a server has on disk, proven by making a tree of it, while the server runs: the seals of the snapshot, the checksums of the log,
 * transactions without a gap, and after each of them the digest that the leader had then.
 */

import { nodeKind, readTxn, type Zxid } from "@vivarium/core/protocol";
import { NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import {
  DataDirectories,
  LogContinuity,
  loadNewestSnapshot,
  readTxnLog,
  refuseUnfinishedRepair,
  StorageError,
} from "@vivarium/server/internal/storage";
import { type DataTree, NONE, SnapshotLoader } from "@vivarium/server/internal/tree";

export type ProvenConfig = Pick<ServerConfig, "dataDir" | "dataLogDir" | "extendedTypesEnabled" | "emulate353TtlNodes">;

export interface ProvenData {
  readonly znodes: number;
  /** Of the last transaction that was looked at. */
  readonly zxid: Zxid;
  /** The first transaction after which the tree is not what the leader had; null when there is none. */
  readonly differsAt: Zxid | null;
  readonly hasTtlNodes: boolean;
  /** The schemes that the nodes' ACLs name, sorted. */
  readonly aclSchemes: readonly string[];
}

/**
 * Changes nothing.
 * @param through the last transaction that the server says to have: what follows may be half written
 * @throws StorageError when something is missing or damaged
 */
export async function proveData(config: ProvenConfig, through: Zxid): Promise<ProvenData> {
  const disk = new NodeDisk();
  const { snapshots, logs } = new DataDirectories(config);
  // Apache ZooKeeper ignores the repair marker, and would vote with the incomplete data.
  await refuseUnfinishedRepair(disk, { snapshots });
  let differsAt: Zxid | null = null;
  const treeOptions = {
    extendedTypes: config.extendedTypesEnabled,
    emulate353Ttl: config.emulate353TtlNodes,
    digest: true,
    onDigestMismatch: (zxid: Zxid) => {
      differsAt ??= zxid;
    },
  };
  const continuity = await LogContinuity.read(disk, { snapshots, logs });
  const snapshot = await loadNewestSnapshot({
    disk,
    directory: snapshots,
    onWarning: () => {},
    createSink: (zxid) => new SnapshotLoader(treeOptions, zxid),
  });
  if (snapshot === null) {
    throw new StorageError(snapshots, "there is no snapshot", "Correct dataDir: no server has kept its data there.");
  }
  const tree = snapshot.state;
  const after = snapshot.file.zxid;
  if (through > after) {
    await readTxnLog({
      disk,
      directory: logs,
      after,
      through,
      continuity,
      visit(entry) {
        tree.apply(readTxn(entry));
        return true;
      },
    });
  }
  return { znodes: tree.nodes.size, zxid: tree.lastProcessedZxid, differsAt, ...featuresOf(tree, config) };
}

function featuresOf(tree: DataTree, config: ProvenConfig): Pick<ProvenData, "hasTtlNodes" | "aclSchemes"> {
  const { nodes, acls, sessions } = tree;
  // TTL nodes must be found whatever the configuration says. The session ids of server 255 look like their mark.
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
