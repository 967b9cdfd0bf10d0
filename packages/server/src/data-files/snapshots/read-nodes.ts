/** The nodes of a snapshot file, whoever wrote it and however it is compressed, a few at a time. */
import { ProtocolError } from "@vivarium/core/jute";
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
  listSnapshots,
  readSnapshotFile,
  StorageError,
} from "../../storage/index.ts";
import { inBatches } from "../in-batches.ts";
import { versionDirectory } from "../logs/log-files.ts";
import { isBelow } from "../logs/selection.ts";

export interface NodeEntry {
  /** "/" for the root. */
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly acl: readonly ACL[];
  readonly kind: NodeKind;
  /** Of a TTL node. */
  readonly ttlMs?: number;
  readonly stat: StatPersisted;
}

/** What a snapshot has beside its nodes. */
export interface SnapshotFacts {
  readonly nodeCount: number;
  /** Timeouts in milliseconds by session. */
  readonly sessions: ReadonlyMap<bigint, number>;
  readonly aclCount: number;
  readonly digest: ZxidDigest | null;
  /** Of the last transaction that may be in it; null where the file does not say. */
  readonly lastZxid: Zxid | null;
}

export interface ReadNodesOptions<T> {
  readonly disk: Disk;
  readonly path: string;
  /** What is kept of a node, whose memory is used again; undefined for nothing. */
  keep(node: SnapshotNode, acls: ReadonlyMap<number, readonly ACL[]>): T | undefined;
}

/** @throws StorageError when it is no snapshot, or damaged: what came before is then worth nothing */
export function readNodes<T>({ disk, path, keep }: ReadNodesOptions<T>): AsyncGenerator<T[], SnapshotFacts, undefined> {
  return inBatches(async ({ push, paced }) => {
    const sessions = new Map<bigint, number>();
    const acls = new Map<number, readonly ACL[]>();
    let digest: ZxidDigest | null = null;
    const file = await disk.open(path, "read");
    try {
      const parser = await readSnapshotFile(paced(file), compressionOf(path), {
        session: (id, timeoutMs) => void sessions.set(id, timeoutMs),
        acl: (id, acl) => void acls.set(id, acl),
        digest: (found) => {
          digest = found;
        },
        node: (node) => {
          const kept = keep(node, acls);
          if (kept !== undefined) push(kept);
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

/** Which file somebody means who names a snapshot, or a directory for its newest one. @throws StorageError when there is none */
export async function snapshotFileAt(disk: Disk, place: string): Promise<string> {
  const directory = await versionDirectory(disk, place);
  if (directory === undefined) return place;
  const [newest] = await listSnapshots(disk, directory);
  if (newest !== undefined) return newest.path;
  throw new StorageError(directory, "there is no snapshot", "Name the dataDir of zoo.cfg, or a file.");
}

const ADVICE = "A server passes over such a file and takes the one before. Logs are for vivarium log.";

/** Whether an error of reading a snapshot is about its content, not about the disk. */
export function isBadContent(error: unknown): error is Error {
  return error instanceof ProtocolError || String((error as { code?: unknown }).code).startsWith("Z_");
}

/** Marks of TTL nodes are read as such: no server has so many sessions that an id could look like one. */
const RULES = { extendedTypes: true, emulate353Ttl: false };

/** A copy that lasts. */
export function entryOf(node: SnapshotNode, acls: ReadonlyMap<number, readonly ACL[]>): NodeEntry {
  const data = node.data?.slice() ?? null;
  return described({ path: pathOf(node), data, acl: acls.get(node.aclId) ?? OPEN_ACL_UNSAFE, stat: node.stat });
}

/** With what its owner says of it. */
export function described(node: Omit<NodeEntry, "kind" | "ttlMs">): NodeEntry {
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
): AsyncGenerator<NodeEntry[], SnapshotFacts, undefined> =>
  readNodes({ disk, path, keep: (node, acls) => (isBelow(pathOf(node), top) ? entryOf(node, acls) : undefined) });
