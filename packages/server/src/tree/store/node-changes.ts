import { copyBytes } from "@vivarium/core/jute";
import type { SetDataTxn } from "@vivarium/core/protocol";
import { OPEN_ACL_ID } from "../acl/acl-table.ts";
import { digestChange } from "../digest/new-node-digest.ts";
import type { Hints } from "../hints.ts";
import { LARGE_DATA_BYTES } from "./node-extras.ts";
import type { NodeId, NodeMemory } from "./node-memory.ts";
import type { NodeParts } from "./node-parts.ts";
import * as at from "./node-record.ts";

/** The zxid and time of a change, from the transaction header. */
export interface ChangeStamp {
  readonly zxid: number;
  readonly time: number;
}

/**
 * Low-level znode mutations. Each leaves the node, its parent and the tree digest consistent, except as its comment
 * notes. Use them only through {@link Znodes}, which also updates watches, quotas and owners.
 */
export class NodeChanges {
  readonly #memory: NodeMemory;
  readonly #parts: NodeParts;

  constructor(parts: NodeParts) {
    this.#memory = parts.memory;
    this.#parts = parts;
  }

  /**
   * Adds a new node under `parent`; {@link initStat} must follow. `path[0, pathEnd)` is the full path, and its last
   * segment begins at `nameStart`. It updates the parent's child count, but not its cversion or pzxid.
   * @param hashState the index's hash state after the path
   */
  insert(
    parent: NodeId,
    path: Uint8Array,
    nameStart: number,
    pathEnd: number,
    data: Uint8Array | null,
    hashState: number,
  ): NodeId {
    const { index, cells, links } = this.#parts;
    const id = this.#memory.records.allocate();
    index.insert(hashState, id);
    cells.allocate(id, path, nameStart, pathEnd - nameStart, data === null ? -1 : data.length);
    const { slab } = this.#memory;
    if (data !== null) copyBytes(data, 0, data.length, slab.memory.bytes, slab.at + pathEnd - nameStart);
    links.attach(parent, id, pathEnd);
    return id;
  }

  /**
   * Sets the initial Stat of an inserted node.
   * @param crc the checksum of its path and data
   * @param digest its digest, if already known
   */
  initStat(id: NodeId, aclId: number, owner: bigint, { zxid, time }: ChangeStamp, crc: number, digest?: number): void {
    const { digests, extras } = this.#parts;
    const memory = this.#memory;
    memory.records.setNumber(id, at.CZXID, zxid);
    memory.records.setNumber(id, at.CTIME, time);
    if (digests.isUndigested(id)) memory.extras.setInt(extras.ensure(id, crc), at.FLAGS, at.UNDIGESTED);
    if (aclId !== OPEN_ACL_ID) memory.extras.setInt(extras.ensure(id, crc), at.ACL_ID, aclId);
    if (owner !== 0n) extras.setOwner(extras.ensure(id, crc), owner);
    if (memory.records.int(id, at.DATA_LENGTH) > LARGE_DATA_BYTES) extras.ensure(id, crc);
    digests.update(id, crc, digest);
    this.#parts.childIndex.added(id);
  }

  /**
   * Removes a node without children, whose path is `path[0, pathEnd)`. It updates the parent's child count, but not its
   * cversion or pzxid.
   */
  remove(id: NodeId, path: Uint8Array, pathEnd: number): void {
    const { index, digests, cells, links, nodes } = this.#parts;
    const memory = this.#memory;
    index.remove(path, 0, pathEnd, id);
    memory.removals++;
    this.#parts.highCounters.removing(id);
    this.#parts.childIndex.removing(id);
    links.detach(id, pathEnd);
    digests.ofTree.subtract(nodes.digest(id));
    digests.inOtherLocales.removed(id);
    cells.free(id);
    const extra = memory.records.int(id, at.EXTRA);
    if (extra !== at.NO_EXTRA) memory.extras.free(extra);
    memory.records.free(id);
  }

  /** @param known the hints of the transaction, or else the signed checksum of the node's path */
  setData(
    id: NodeId,
    { data, version }: Pick<SetDataTxn, "data" | "version">,
    { zxid, time }: ChangeStamp,
    known: Hints | number,
  ): void {
    const { digests, cells } = this.#parts;
    cells.replaceData(id, data);
    const crc = typeof known === "number" ? digests.withData(id, known) : known.prefixCrc;
    const extra = this.#parts.extras.ensure(id, crc);
    const { extras } = this.#memory;
    extras.setInt(extra, at.PREFIX_CRC, crc);
    extras.setInt(extra, at.VERSION, version);
    this.#parts.highCounters.changed(id, version);
    extras.setNumber(extra, at.MZXID, zxid);
    extras.setNumber(extra, at.MTIME, time);
    digests.update(id, crc, typeof known === "number" ? undefined : known.digest);
  }

  /** Changes the data without changing versions or timestamps. Used for quota statistics. */
  replaceData(id: NodeId, data: Uint8Array | null): void {
    const { digests, cells, extras } = this.#parts;
    cells.replaceData(id, data);
    const crc = digests.computePrefixCrc(id);
    this.#memory.extras.setInt(extras.ensure(id, crc), at.PREFIX_CRC, crc);
    digests.update(id, crc);
  }

  setAcl(id: NodeId, aclId: number, aversion: number): void {
    const { extras } = this.#memory;
    const extra = this.#parts.extras.ensure(id);
    extras.setInt(extra, at.ACL_ID, aclId);
    if (aversion === extras.int(extra, at.AVERSION)) return;
    extras.setInt(extra, at.AVERSION, aversion);
    this.#parts.highCounters.changed(id, aversion);
    this.#parts.digests.update(id);
  }

  /**
   * Updates a parent after a child is created. Its cversion never decreases, because during log replay it may already
   * include later creates.
   */
  childCreated(parent: NodeId, parentCVersion: number, zxid: number, digest?: number): void {
    const before = this.#memory.extraInt(parent, at.CVERSION);
    const cversion = parentCVersion === -1 ? (before + 1) | 0 : parentCVersion;
    if (cversion > before) this.setChildrenChanged(parent, cversion, zxid, digest);
  }

  /** Updates a parent's cversion and pzxid after a child is created or deleted. */
  setChildrenChanged(id: NodeId, cversion: number, pzxid: number, digest?: number): void {
    const { extras } = this.#memory;
    const extra = this.#parts.extras.ensure(id);
    const fields = extras.chunk(extra);
    const f = extras.start(extra);
    const cversionBits = (fields[f + at.CVERSION] as number) ^ cversion;
    const highBefore = fields[f + at.PZXID] as number;
    const lowBefore = fields[f + at.PZXID + 1] as number;
    fields[f + at.CVERSION] = cversion;
    extras.setNumber(extra, at.PZXID, pzxid);
    this.#parts.highCounters.changed(id, cversion);
    const highBits = highBefore ^ (fields[f + at.PZXID] as number);
    const lowBits = lowBefore ^ (fields[f + at.PZXID + 1] as number);
    const after = digest ?? this.#memory.records.int(id, at.DIGEST) ^ digestChange(cversionBits, highBits, lowBits);
    this.#parts.digests.update(id, undefined, after);
  }

  /** Moves a node to the end of its parent's children, as if it had just been created. */
  moveToEnd(id: NodeId): void {
    this.#parts.links.moveToEnd(id);
  }
}
