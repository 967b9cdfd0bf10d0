import type { Zxid, ZxidDigest } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { DataDirectories } from "../storage/index.ts";
import type { DataTree } from "../tree/index.ts";

/** The status reported by a running server. It cannot be derived from the files alone. */
export interface OriginStatus {
  /** Its transactions up to this zxid are committed. */
  readonly committed: Zxid;
  /** A copy that reaches this zxid has every write acknowledged before the status was requested. Null if unknown. */
  readonly latest: Zxid | null;
  /** When the status was requested, if that was before `status()` was called. */
  readonly requestedMs?: number;
}

/** The source of a backup: a data directory, the server in this process, or a remote server's admin port. */
export interface Origin {
  /** The name of the origin in messages. */
  readonly name: string;
  readonly disk: Disk;
  /** The `version-2` directories of its snapshots and logs. */
  readonly snapshots: string;
  readonly logs: string;
  /** The last transaction that is committed and on disk. Infinity if unknown: then every intact record is copied. */
  through(): Promise<Zxid>;
  /** True if it is known not to be an ensemble member, even though it may have epoch files. */
  readonly isStandalone?: boolean;
  /** Whether it has an open digest alarm, whose file may not be written yet. */
  hasAlarm?(): boolean;
  /** A tree that it has served. If no digest alarm is open, that resolves the earlier mismatches in its log. */
  accepted?(): ZxidDigest | undefined;
  /** Requests the server's status. Returns null, or is omitted, if the server is stopped or unreachable. */
  status?(): Promise<OriginStatus | null>;
}

interface DataLocation {
  readonly dataDir: string;
  readonly dataLogDir?: string;
}

/** The files of an Apache or Vivarium server, running or not. */
export function originOf(disk: Disk, location: DataLocation): Origin {
  const { dataDir, snapshots, logs } = new DataDirectories(location);
  return { name: dataDir, disk, snapshots, logs, through: async () => Number.POSITIVE_INFINITY };
}

/** The part of the server's status that the archive needs. */
export interface ArchivedServer {
  readonly server: {
    latestCommitted(): Promise<Zxid | null>;
    readonly tree?: DataTree;
  } | null;
  readonly digestAlarm?: string;
  readonly config?: { readonly digestOnMismatch: string };
  readonly serverState: string;
  readonly lastSafe: Zxid;
}

/** The server in this process as an origin; null while it has no quorum, because its log may then be truncated. */
export function originOfServer(disk: Disk, location: DataLocation, getStatus: () => ArchivedServer): Origin | null {
  const { server, serverState, lastSafe } = getStatus();
  if (server === null || serverState === "read-only") return null;
  let committed = lastSafe;
  const through = async () => {
    const now = getStatus();
    // Ignore lastSafe once the server has stopped leading or following, because it then includes uncommitted
    // transactions.
    if (now.server === server) committed = now.lastSafe;
    return committed;
  };
  const status = async () => {
    const latest = getStatus().server === server ? await server.latestCommitted() : null;
    return { committed: await through(), latest };
  };
  const { tree } = server;
  const currentTree = () =>
    tree?.digestEnabled ? { zxid: tree.lastProcessedZxid, treeDigest: tree.digest() } : undefined;
  const firstTree = currentTree();
  const accepted = () => {
    // With digest.onMismatch=log, a mismatch opens no alarm: the operator accepts whatever the tree holds.
    if (getStatus().config?.digestOnMismatch === "log" && tree?.digests.mismatchRuns.length) return currentTree();
    // The log before the snapshot from which the server started may have wrong digests, which it has never seen.
    return firstTree !== undefined && firstTree.zxid <= committed ? firstTree : undefined;
  };
  const hasAlarm = () => (getStatus().digestAlarm ?? "closed") !== "closed";
  return { ...originOf(disk, location), through, hasAlarm, accepted, status };
}
