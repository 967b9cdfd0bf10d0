import {
  type ACL,
  type NodeKind,
  nodeKind,
  OPEN_ACL_UNSAFE,
  ownerTtlMs,
  type SnapshotNode,
  type StatPersisted,
  type Zxid,
  type ZxidDigest,
} from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import {
  compressionOf,
  Damage,
  DamagedDataError,
  isBadContent,
  listSnapshots,
  readSnapshotFile,
  StorageError,
} from "../../storage/index.ts";
import { inBatches } from "../in-batches.ts";
import { versionDirectory } from "../logs/log-files.ts";
import { isBelow } from "../logs/selection.ts";

/** A node read from a snapshot file. */
export interface NodeEntry {
  /** The node's path; "/" for the root. */
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly acl: readonly ACL[];
  readonly kind: NodeKind;
  /** The time to live. Set only for a TTL node. */
  readonly ttlMs?: number;
  readonly stat: StatPersisted;
}

/** The content of a snapshot other than its nodes. */
export interface SnapshotInfo {
  readonly nodeCount: number;
  /** Timeouts in milliseconds by session. */
  readonly sessions: ReadonlyMap<bigint, number>;
  readonly aclCount: number;
  readonly digest: ZxidDigest | null;
  /** The last transaction that the snapshot may contain; null if the file does not record it. */
  readonly lastZxid: Zxid | null;
}

export interface ReadNodesOptions<T> {
  readonly disk: Disk;
  readonly path: string;
  /** Maps a node to the value to yield, or to undefined to skip it. The node's buffer is reused after the call. */
  keep(node: SnapshotNode, acls: ReadonlyMap<number, readonly ACL[]>): T | undefined;
}

/**
 * Yields the nodes of an Apache or Vivarium snapshot in batches. The file may be compressed.
 * @throws StorageError if the file is damaged or not a snapshot; discard the earlier batches in that case
 */
export function readNodes<T>({ disk, path, keep }: ReadNodesOptions<T>): AsyncGenerator<T[], SnapshotInfo, undefined> {
  return inBatches(async ({ push, withBackpressure }) => {
    const sessions = new Map<bigint, number>();
    const acls = new Map<number, readonly ACL[]>();
    let digest: ZxidDigest | null = null;
    const file = await disk.open(path, "read");
    try {
      const parser = await readSnapshotFile(withBackpressure(file), compressionOf(path), {
        session: (id, timeoutMs) => void sessions.set(id, timeoutMs),
        acl: (id, acl) => void acls.set(id, acl),
        digest: (snapshotDigest) => {
          digest = snapshotDigest;
        },
        node: (node) => {
          const value = keep(node, acls);
          if (value !== undefined) push(value);
        },
      });
      const { nodeCount, lastProcessedZxid } = parser;
      return { nodeCount, sessions, aclCount: acls.size, digest, lastZxid: lastProcessedZxid };
    } catch (error) {
      throw isBadContent(error)
        ? new DamagedDataError(Damage.corrupt, path, `it cannot be read as a snapshot: ${error.message}`, ADVICE)
        : error;
    } finally {
      await file.close();
    }
  });
}

/**
 * Resolves a path to a snapshot file. A directory resolves to its newest snapshot. @throws StorageError if there is
 * none
 */
export async function snapshotFileAt(disk: Disk, location: string): Promise<string> {
  const directory = await versionDirectory(disk, location);
  if (directory === undefined) return location;
  const [newest] = await listSnapshots(disk, directory);
  if (newest !== undefined) return newest.path;
  throw new StorageError(directory, "there is no snapshot", "Specify the dataDir from zoo.cfg, or a snapshot file.");
}

const ADVICE = "A server skips such a file and uses the previous snapshot. For logs, use vivarium log.";

/**
 * How to decode `ephemeralOwner`. The TTL type tag is always decoded, because in practice a session ID never looks like
 * one.
 */
const RULES = { extendedTypes: true, emulate353Ttl: false };

/** Copies a node out of the reader's reused buffer. */
export function entryOf(node: SnapshotNode, acls: ReadonlyMap<number, readonly ACL[]>): NodeEntry {
  const data = node.data?.slice() ?? null;
  return withKind({ path: pathOf(node), data, acl: acls.get(node.aclId) ?? OPEN_ACL_UNSAFE, stat: node.stat });
}

/** Adds the node's kind and TTL, which are encoded in `ephemeralOwner`. */
export function withKind(node: Omit<NodeEntry, "kind" | "ttlMs">): NodeEntry {
  const owner = node.stat.ephemeralOwner;
  const kind = nodeKind(owner, RULES);
  return { ...node, kind, ...(kind === "ttl" ? { ttlMs: ownerTtlMs(owner) } : {}) };
}

export function pathOf({ bytes, pathAt, pathEnd }: SnapshotNode): string {
  return pathAt === pathEnd ? "/" : Buffer.from(bytes.buffer, bytes.byteOffset + pathAt, pathEnd - pathAt).toString();
}

/** The nodes at and below `top`. */
export const readEntries = (
  disk: Disk,
  path: string,
  top: string,
): AsyncGenerator<NodeEntry[], SnapshotInfo, undefined> =>
  readNodes({ disk, path, keep: (node, acls) => (isBelow(pathOf(node), top) ? entryOf(node, acls) : undefined) });
