import { ProtocolError, utf8Read } from "@vivarium/core/jute";
import type { SnapshotNode } from "@vivarium/core/protocol";
import { OPEN_ACL_ID } from "../acl/acl-table.ts";
import { LARGE_DATA_BYTES } from "../store/node-extras.ts";
import { NONE, type NodeId, ROOT } from "../store/node-memory.ts";
import type { NodeParts } from "../store/node-parts.ts";
import { isAt } from "../store/node-path.ts";
import * as at from "../store/node-record.ts";
import { extendHash } from "../store/path-index.ts";
import { SiblingBatch } from "./sibling-batch.ts";

const SLASH = 0x2f;

/**
 * Loads the nodes of a snapshot into a tree, parents first. Siblings are consecutive in a snapshot, so it adds them in
 * batches. Call {@link NodeLoader.flush} before the tree is used in any other way. No node may be removed during loading.
 */
export class NodeLoader {
  readonly #parts: NodeParts;
  readonly #batch: SiblingBatch;
  /** Whether the children of the batch's parent are excluded from the tree digest. */
  #isUndigested = false;
  /** The node that was loaded last, or the root. */
  #loaded = ROOT;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.#batch = new SiblingBatch(parts, (first) => parts.childIndex.loaded(first));
  }

  /**
   * Adds a snapshot node other than the root.
   * @throws ProtocolError if its parent is missing, or if its path is a duplicate (which may be detected only later)
   */
  load(snapshotNode: SnapshotNode): NodeId {
    const { bytes, view, pathAt, pathEnd } = snapshotNode;
    const batch = this.#batch;
    let nameStart = pathEnd;
    while (nameStart > pathAt && bytes[nameStart - 1] !== SLASH) nameStart--;
    const hasName = nameStart > pathAt && nameStart < pathEnd;
    if (!hasName) throw missingParent(snapshotNode);
    if (!batch.parent.isAt(view, pathAt, nameStart - 1)) this.#changeParent(snapshotNode, nameStart - 1);
    const id = batch.add(snapshotNode, nameStart);
    this.#readStat(id, snapshotNode, batch.prefixCrc(snapshotNode, nameStart), this.#isUndigested);
    this.#parts.index.insertLater(extendHash(batch.parent.hashState, bytes, nameStart - 1, pathEnd), id);
    this.#loaded = id;
    return id;
  }

  /** Attaches the latest nodes to their parent. */
  flush(): void {
    this.#batch.flush();
  }

  /** Restores the root's data and Stat from a snapshot. */
  restoreRoot(snapshotNode: SnapshotNode): void {
    const { cells, digests } = this.#parts;
    cells.replaceData(ROOT, snapshotNode.data);
    this.#readStat(ROOT, snapshotNode, digests.computePrefixCrc(ROOT), false);
  }

  /** Starts a batch for the parent of a snapshot node. The parent's path ends at `end`. */
  #changeParent(snapshotNode: SnapshotNode, end: number): void {
    const { bytes, view, pathAt } = snapshotNode;
    const { index, digests } = this.#parts;
    const parent = this.#findNear(bytes, pathAt, end);
    if (parent === NONE || (parent === ROOT && end > pathAt)) throw missingParent(snapshotNode);
    this.#batch.setParent(parent, index.stateOf(bytes, pathAt, end), view, pathAt, end);
    this.#isUndigested = digests.hasUndigested(parent);
  }

  /** Finds a node by path. It first tries the last loaded node and its ancestors, which usually match. */
  #findNear(bytes: Uint8Array, start: number, end: number): NodeId {
    const { memory, nodes } = this.#parts;
    for (let near = this.#loaded; near !== ROOT; near = nodes.parent(near)) {
      if (isAt(memory, near, bytes, start, end)) return near;
    }
    return nodes.find(bytes, start, end);
  }

  /** Restores the Stat of a node whose path and data are already stored. `crc` is their checksum. */
  #readStat(id: NodeId, snapshotNode: SnapshotNode, crc: number, isUndigested: boolean): void {
    const { view, aclId, statAt } = snapshotNode;
    const { memory, digests, extras } = this.#parts;
    const record = memory.records.chunk(id);
    const r = memory.records.start(id);
    at.copyLong(view, statAt, record, r + at.CZXID);
    at.copyLong(view, statAt + 16, record, r + at.CTIME);
    const hasExtra = (record[r + at.EXTRA] as number) !== at.NO_EXTRA || snapshotNode.dataLength > LARGE_DATA_BYTES;
    if (!hasExtra && !isUndigested && aclId === OPEN_ACL_ID && isInitialStat(view, statAt)) {
      digests.addNew(record, r, crc);
      return;
    }
    this.#readExtra(extras.ensure(id, crc), snapshotNode, { crc, isUndigested });
    // The version, cversion and aversion. Their union has a high bit if any of them has.
    const counterBits = view.getInt32(statAt + 32) | view.getInt32(statAt + 36) | view.getInt32(statAt + 40);
    this.#parts.highCounters.changed(id, counterBits);
    digests.update(id, crc);
  }

  #readExtra(
    extra: number,
    { view, aclId, statAt }: SnapshotNode,
    { crc, isUndigested }: { crc: number; isUndigested: boolean },
  ): void {
    const { memory, extras } = this.#parts;
    const fields = memory.extras.chunk(extra);
    const f = memory.extras.start(extra);
    at.copyLong(view, statAt + 8, fields, f + at.MZXID);
    at.copyLong(view, statAt + 24, fields, f + at.MTIME);
    at.copyLong(view, statAt + 52, fields, f + at.PZXID);
    for (let i = 0; i < 3; i++) fields[f + at.VERSION + i] = view.getInt32(statAt + 32 + 4 * i);
    fields[f + at.ACL_ID] = aclId;
    fields[f + at.PREFIX_CRC] = crc;
    fields[f + at.FLAGS] = isUndigested ? at.UNDIGESTED : 0;
    const isOwned = view.getInt32(statAt + 44) !== 0 || view.getInt32(statAt + 48) !== 0;
    extras.setOwner(extra, isOwned ? view.getBigInt64(statAt + 44) : 0n);
  }
}

/** Whether a StatPersisted is that of a newly created node, and so is determined by czxid and ctime. */
function isInitialStat(view: DataView, statAt: number): boolean {
  const int = (offset: number) => view.getInt32(statAt + offset);
  const mzxid = (int(0) ^ int(8)) | (int(4) ^ int(12));
  const pzxid = (int(0) ^ int(52)) | (int(4) ^ int(56));
  const mtime = (int(16) ^ int(24)) | (int(20) ^ int(28));
  const countsAndOwner = int(32) | int(36) | int(40) | int(44) | int(48);
  return (mzxid | pzxid | mtime | countsAndOwner) === 0;
}

function missingParent({ bytes, pathAt, pathEnd }: SnapshotNode): ProtocolError {
  const path = utf8Read(bytes, pathAt, pathEnd);
  return new ProtocolError(`the snapshot has ${path} but not its parent before it: the file is damaged`);
}
