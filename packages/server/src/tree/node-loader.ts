import { copyBytes, ProtocolError, utf8Read } from "@vivarium/core/jute";
import type { SnapshotNode } from "@vivarium/core/protocol";
import { OPEN_ACL_ID } from "./acl-table.ts";
import { crc32OfView } from "./crc32.ts";
import { LARGE_DATA_BYTES } from "./node-extras.ts";
import { NONE, type NodeId, ROOT } from "./node-memory.ts";
import type { NodeParts } from "./node-parts.ts";
import { isAt } from "./node-path.ts";
import * as at from "./node-record.ts";
import { PathCache } from "./path-cache.ts";
import { extendHash } from "./path-index.ts";
import { copyWords, WORDS_MAX_BYTES } from "./slab.ts";

const SLASH = 0x2f;

/**
 * Loads the nodes of a snapshot into a tree, parents first. Siblings are consecutive in a snapshot, so it caches the
 * last parent. No node may be removed during loading.
 */
export class NodeLoader {
  readonly #parts: NodeParts;
  readonly #lastParent = new LastParent();
  /** The node that was loaded last, or the root. */
  #loaded = ROOT;

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  /**
   * Adds a snapshot node other than the root.
   * @throws ProtocolError if its parent is missing, or if its path is a duplicate (which may be detected only later)
   */
  load(snapshotNode: SnapshotNode): NodeId {
    const { bytes, view, pathAt, pathEnd, dataAt, dataLength } = snapshotNode;
    let nameStart = pathEnd;
    while (nameStart > pathAt && bytes[nameStart - 1] !== SLASH) nameStart--;
    const parent = this.#findParent(snapshotNode, nameStart);
    const { memory, cells, links, index } = this.#parts;
    const id = memory.records.allocate();
    cells.allocate(id, bytes, nameStart, pathEnd - nameStart, dataLength);
    const { memory: slot, at: slotAt } = memory.slab;
    const to = slotAt + pathEnd - nameStart;
    if (dataLength > WORDS_MAX_BYTES) copyBytes(bytes, dataAt, dataLength, slot.bytes, to);
    else if (dataLength > 0) copyWords(view, dataAt, dataLength, slot.view, to);
    links.attach(parent, id, pathEnd - pathAt);
    const { hashState, crc, hasUndigested } = this.#lastParent;
    this.#readStat(id, snapshotNode, crc32OfView(view, nameStart - 1, pathEnd, crc), hasUndigested);
    index.insertLater(extendHash(hashState, bytes, nameStart - 1, pathEnd), id);
    this.#parts.childIndex.loaded(id);
    this.#loaded = id;
    return id;
  }

  /** Restores the root's data and Stat from a snapshot. */
  restoreRoot(snapshotNode: SnapshotNode): void {
    this.#parts.cells.replaceData(ROOT, snapshotNode.data);
    this.#readStat(ROOT, snapshotNode, 0, false);
  }

  /** Finds the parent of a snapshot node and caches it as the {@link LastParent}. */
  #findParent({ bytes, view, pathAt, pathEnd }: SnapshotNode, nameStart: number): NodeId {
    const end = nameStart - 1;
    const last = this.#lastParent;
    const { index, digests } = this.#parts;
    const hasName = nameStart > pathAt && nameStart < pathEnd;
    if (hasName && last.isAt(view, pathAt, end)) return last.id;
    const parent = hasName ? this.#findNear(bytes, pathAt, end) : NONE;
    if (parent === NONE || (parent === ROOT && end > pathAt)) {
      const path = utf8Read(bytes, pathAt, pathEnd);
      throw new ProtocolError(`the snapshot has ${path} but not its parent before it: the file is damaged`);
    }
    last.set(parent, index.stateOf(bytes, pathAt, end), view, pathAt, end);
    last.hasUndigested = digests.hasUndigested(parent);
    return parent;
  }

  /** Finds a node by path. It first tries the last loaded node and its ancestors, which usually match. */
  #findNear(bytes: Uint8Array, start: number, end: number): NodeId {
    const { memory, nodes } = this.#parts;
    for (let near = this.#loaded; near !== ROOT; near = nodes.parent(near)) {
      if (isAt(memory, near, bytes, start, end)) return near;
    }
    return nodes.find(bytes, start, end);
  }

  /** Restores the Stat of a node whose path and data are already stored. */
  #readStat(id: NodeId, snapshotNode: SnapshotNode, pathCrc: number, isUndigested: boolean): void {
    const { view, aclId, statAt } = snapshotNode;
    const { memory, digests, extras } = this.#parts;
    const record = memory.records.chunk(id);
    const r = memory.records.start(id);
    copyLong(view, statAt, record, r + at.CZXID);
    copyLong(view, statAt + 16, record, r + at.CTIME);
    const crc = digests.isEnabled ? this.#withData(pathCrc, snapshotNode) : 0;
    const hasExtra = (record[r + at.EXTRA] as number) !== at.NO_EXTRA || snapshotNode.dataLength > LARGE_DATA_BYTES;
    if (hasExtra || isUndigested || aclId !== OPEN_ACL_ID || !isInitialStat(view, statAt)) {
      this.#readExtra(extras.ensure(id, crc), snapshotNode, { crc, isUndigested });
      // The version, cversion and aversion. Their union has a high bit if any of them has.
      const counterBits = view.getInt32(statAt + 32) | view.getInt32(statAt + 36) | view.getInt32(statAt + 40);
      this.#parts.highCounters.changed(id, counterBits);
    }
    digests.update(id, crc);
  }

  #withData(pathCrc: number, { bytes, view, dataAt, dataLength }: SnapshotNode): number {
    if (dataLength > WORDS_MAX_BYTES)
      return this.#parts.digests.crc32(bytes, dataAt, dataAt + dataLength, pathCrc >>> 0);
    return dataLength > 0 ? crc32OfView(view, dataAt, dataAt + dataLength, pathCrc) : pathCrc;
  }

  #readExtra(
    extra: number,
    { view, aclId, statAt }: SnapshotNode,
    { crc, isUndigested }: { crc: number; isUndigested: boolean },
  ): void {
    const { memory, extras } = this.#parts;
    const fields = memory.extras.chunk(extra);
    const f = memory.extras.start(extra);
    copyLong(view, statAt + 8, fields, f + at.MZXID);
    copyLong(view, statAt + 24, fields, f + at.MTIME);
    copyLong(view, statAt + 52, fields, f + at.PZXID);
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

function copyLong(from: DataView, at: number, target: Int32Array, index: number): void {
  target[index] = from.getInt32(at);
  target[index + 1] = from.getInt32(at + 4);
}

/** The parent of the most recently loaded node, with the values that all its children need. */
class LastParent extends PathCache {
  /** Whether its children are excluded from the tree digest. */
  hasUndigested = false;
}
