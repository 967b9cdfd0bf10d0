import { createHash } from "node:crypto";
import { OpCode, readTxn, type SnapshotNode, type Zxid, type ZxidDigest } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { readSnapshot, readTxnLog, type SnapshotFile, StorageError } from "../storage/index.ts";
import type { Origin } from "./origin.ts";

const OLDEST_NODE_COUNT = 16;
const TWO_POW_32 = 0x1_0000_0000;
/** The offset of mtime in a persisted Stat, after czxid, mzxid and ctime. */
const MTIME_AT = 24;

export interface SnapshotSummary {
  /** See `StoredSnapshot.wholeFrom`. Null if the snapshot does not record its last zxid. */
  readonly wholeFrom: Zxid | null;
  readonly znodes: number;
  /** The latest mtime of a node. */
  readonly lastChangeMs: number;
  /** The oldest persistent nodes. */
  readonly oldest: readonly OldNode[];
}

/**
 * The identity of a node. Two servers that share a node with the same path, czxid and ctime belong to the same
 * ensemble.
 */
export interface OldNode {
  readonly path: string;
  readonly czxid: Zxid;
  readonly ctime: number;
}

/**
 * Reads and verifies a complete snapshot, and collects the values that the manifest needs.
 * @throws ProtocolError or a zlib error if the snapshot is damaged
 */
export async function surveySnapshot(disk: Disk, file: SnapshotFile): Promise<SnapshotSummary> {
  const oldest = new OldestNodes();
  let digestZxid = 0;
  let lastChangeMs = 0;
  const parser = await readSnapshot(disk, file, {
    session: () => {},
    acl: () => {},
    digest: ({ zxid }: ZxidDigest) => {
      digestZxid = zxid;
    },
    node(node) {
      const { view, statAt } = node;
      const mtime = view.getInt32(statAt + MTIME_AT) * TWO_POW_32 + view.getUint32(statAt + MTIME_AT + 4);
      lastChangeMs = Math.max(lastChangeMs, mtime);
      oldest.add(node);
    },
  });
  const wholeFrom =
    parser.lastProcessedZxid === null ? null : Math.max(parser.lastProcessedZxid, digestZxid, file.zxid);
  return { wholeFrom, znodes: parser.nodeCount, lastChangeMs, oldest: oldest.nodes };
}

/** The first persistent nodes created in the log after the zxid `after`. */
export async function firstCreated(
  { disk, logs: directory }: Pick<Origin, "disk" | "logs">,
  after: Zxid,
): Promise<OldNode[]> {
  const nodes: OldNode[] = [];
  try {
    await readTxnLog({
      disk,
      directory,
      after,
      visit(entry) {
        const { header, body } = readTxn(entry);
        for (const part of body.type === OpCode.multi ? body.txns : [body]) {
          if ("ephemeral" in part && !part.ephemeral)
            nodes.push({ path: part.path, czxid: header.zxid, ctime: header.time });
        }
        return nodes.length < OLDEST_NODE_COUNT;
      },
    });
  } catch (error) {
    // Ignore storage errors, because a server may be writing to the log. The log is validated later, when it is copied.
    if (!(error instanceof StorageError)) throw error;
  }
  return nodes.slice(0, OLDEST_NODE_COUNT);
}

class OldestNodes {
  readonly nodes: OldNode[] = [];
  #youngest: Zxid = Number.POSITIVE_INFINITY;

  /**
   * Keeps a node if it is among the oldest. Called for millions of nodes, so it rejects most of them without
   * allocating.
   */
  add(node: SnapshotNode): void {
    const { view, statAt } = node;
    const czxid = view.getInt32(statAt) * TWO_POW_32 + view.getUint32(statAt + 4);
    if (czxid >= this.#youngest || czxid === 0) return;
    const { ctime, ephemeralOwner } = node.stat;
    if (ephemeralOwner !== 0n) return;
    this.nodes.push({ path: Buffer.from(node.path).toString(), czxid, ctime });
    if (this.nodes.length <= OLDEST_NODE_COUNT) return;
    this.nodes.sort((a, b) => a.czxid - b.czxid).pop();
    this.#youngest = this.nodes.at(-1)?.czxid ?? this.#youngest;
  }
}

/** Hashes a node's identity, so that the unencrypted manifest does not reveal znode paths. */
export function landmarkOf({ path, czxid, ctime }: OldNode): string {
  return createHash("sha256").update(`${path}\0${czxid}\0${ctime}`).digest("hex").slice(0, 16);
}
