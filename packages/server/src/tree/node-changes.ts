/**
 * What can be done to znodes. Each change leaves node, parent and tree digest as a client may see them, but for what its
 * comment says. Only for {@link Znodes}, which knows what else must change along with a node.
 * @see client-protocol section 10 "Node state rules"; disk-format 4.1
 */
import { OPEN_ACL_ID } from "./acl-table.ts";
import type { DigestScan } from "./digest-scan.ts";
import type { Hints } from "./hints.ts";
import { LARGE_DATA_BYTES } from "./node-extras.ts";
import type { NodeId, NodeMemory } from "./node-memory.ts";
import type { NodeParts } from "./node-parts.ts";
import { copyPath, pathLength } from "./node-path.ts";
import * as at from "./node-record.ts";

/** When a change happens: what a transaction's header says. */
export interface When {
  readonly zxid: number;
  readonly time: number;
}

export class NodeChanges {
  /** The open digest scan, which must see each node before it changes. */
  scan: DigestScan | null = null;
  readonly #memory: NodeMemory;
  readonly #parts: NodeParts;

  constructor(parts: NodeParts) {
    this.#memory = parts.memory;
    this.#parts = parts;
  }

  /**
   * Adds a node under `parent` that is not there yet; {@link born} must follow and fill its Stat. `path[0, pathEnd)` is
   * its whole path, `nameStart` where the last name begins. The parent counts one child more and is otherwise unchanged.
   */
  insert(parent: NodeId, path: Uint8Array, nameStart: number, pathEnd: number, data: Uint8Array | null): NodeId {
    const { index, cells, links } = this.#parts;
    const id = this.#memory.records.allocate();
    this.scan?.created(id);
    index.insert(path, 0, pathEnd, id);
    cells.make(id, path, nameStart, pathEnd - nameStart, data === null ? -1 : data.length);
    if (data !== null) cells.fill(id, data);
    links.join(parent, id, pathEnd);
    return id;
  }

  /**
   * Gives an inserted node the Stat of one that is created now.
   * @param crc the checksum of its path and data
   * @param digest the one that it will have, if that is known
   */
  born(id: NodeId, aclId: number, owner: bigint, { zxid, time }: When, crc: number, digest?: number): void {
    const { digests, extras } = this.#parts;
    const memory = this.#memory;
    memory.records.setNumber(id, at.CZXID, zxid);
    memory.records.setNumber(id, at.CTIME, time);
    if (digests.isUndigested(id)) memory.extras.setInt(extras.ensure(id, crc), at.FLAGS, at.UNDIGESTED);
    if (aclId !== OPEN_ACL_ID) memory.extras.setInt(extras.ensure(id, crc), at.ACL_ID, aclId);
    if (owner !== 0n) extras.setOwner(extras.ensure(id, crc), owner);
    if (memory.records.int(id, at.DATA_LENGTH) > LARGE_DATA_BYTES) extras.ensure(id, crc);
    digests.renew(id, crc, digest);
  }

  /** Takes a node without children out; the parent counts one child less and is otherwise unchanged. */
  remove(id: NodeId): void {
    const { index, digests, cells, links, nodes } = this.#parts;
    const memory = this.#memory;
    const pathEnd = pathLength(memory, id);
    const path = memory.scratch(pathEnd);
    copyPath(memory, id, path, 0);
    index.remove(path, 0, pathEnd, id);
    memory.removals++;
    links.leave(id, pathEnd);
    digests.ofTree.subtract(nodes.digest(id));
    cells.free(id);
    const extra = memory.records.int(id, at.EXTRA);
    if (extra !== at.NO_EXTRA) memory.extras.free(extra);
    memory.records.free(id);
  }

  setData(id: NodeId, data: Uint8Array | null, version: number, { zxid, time }: When, hints?: Hints): void {
    const { digests, cells } = this.#parts;
    this.scan?.changing(id);
    cells.exchangeData(id, data);
    const crc = hints === undefined ? digests.computePrefixCrc(id) : hints.prefixCrc;
    const extra = this.#parts.extras.ensure(id, crc);
    const { extras } = this.#memory;
    extras.setInt(extra, at.PREFIX_CRC, crc);
    extras.setInt(extra, at.VERSION, version);
    extras.setNumber(extra, at.MZXID, zxid);
    extras.setNumber(extra, at.MTIME, time);
    digests.renew(id, crc, hints?.digest);
  }

  /** Changes the data and nothing else: what the statistics of a quota need. */
  replaceData(id: NodeId, data: Uint8Array | null): void {
    const { digests, cells, extras } = this.#parts;
    this.scan?.changing(id);
    cells.exchangeData(id, data);
    const crc = digests.computePrefixCrc(id);
    this.#memory.extras.setInt(extras.ensure(id, crc), at.PREFIX_CRC, crc);
    digests.renew(id, crc);
  }

  setAcl(id: NodeId, aclId: number, aversion: number): void {
    const { extras } = this.#memory;
    const extra = this.#parts.extras.ensure(id);
    extras.setInt(extra, at.ACL_ID, aclId);
    if (aversion === extras.int(extra, at.AVERSION)) return;
    extras.setInt(extra, at.AVERSION, aversion);
    this.#parts.digests.renew(id);
  }

  /** What a parent keeps of its children's creates and deletes. */
  setChildrenChanged(id: NodeId, cversion: number, pzxid: number, digest?: number): void {
    this.scan?.changing(id);
    const { extras } = this.#memory;
    const extra = this.#parts.extras.ensure(id);
    extras.setInt(extra, at.CVERSION, cversion);
    extras.setNumber(extra, at.PZXID, pzxid);
    this.#parts.digests.renew(id, undefined, digest);
  }

  /** Puts a node behind its siblings, where it would be if it had been created only now. */
  moveBehind(id: NodeId): void {
    this.#parts.links.moveBehind(id);
  }
}
