import { NONE, type NodeId, type NodeMemory, ROOT } from "../store/node-memory.ts";
import { copyPath, nameOf, pathLength } from "../store/node-path.ts";
import * as at from "../store/node-record.ts";
import { copyDigestedStat } from "../store/node-stat.ts";
import { WORDS_MAX_BYTES } from "../store/slab.ts";
import { type Crc32, crc32OfView, crc32 as portableCrc32 } from "./crc32.ts";
import { LocaleDigests } from "./locale-digests.ts";
import { newNodeDigest } from "./new-node-digest.ts";
import { DIGEST_STAT_BYTES, TreeDigest } from "./tree-digest.ts";

/** The name of the node whose descendants are excluded from the digest. */
const UNDIGESTED = "zookeeper";

/**
 * Maintains each node's digest and their sum, the tree digest. Call {@link NodeDigests.update} after changing any input
 * of a digest.
 *
 * Invariant: `ofTree` is the sum over all nodes outside /zookeeper/, or 0 if digests are disabled.
 *
 * @see Apache's DigestCalculator
 */
export class NodeDigests {
  readonly ofTree = new TreeDigest();
  readonly inOtherLocales: LocaleDigests;
  readonly isEnabled: boolean;
  readonly crc32: Crc32;
  readonly #memory: NodeMemory;
  readonly #stat = new DataView(new ArrayBuffer(DIGEST_STAT_BYTES));

  constructor(memory: NodeMemory, options: { digest: boolean; crc32?: Crc32 | undefined }) {
    this.#memory = memory;
    this.isEnabled = options.digest;
    this.crc32 = options.crc32 ?? portableCrc32;
    this.inOtherLocales = new LocaleDigests(memory, (id, path) => this.#withPath(id, path));
  }

  /** The node's unsigned contribution to the tree digest if its path is encoded as given. */
  #withPath(id: NodeId, path: Uint8Array): number {
    if (this.isUndigested(id)) return 0;
    const prefixCrc = this.withData(id, this.crc32(path, 0, path.length, 0) | 0);
    copyDigestedStat(this.#memory, id, this.#stat);
    return crc32OfView(this.#stat, 0, DIGEST_STAT_BYTES, prefixCrc) >>> 0;
  }

  /**
   * Returns the checksum of path and data, from which the digest continues over the Stat. 0 if digests are disabled.
   */
  prefixCrc(id: NodeId): number {
    if (!this.isEnabled) return 0;
    const { records, extras } = this.#memory;
    const extra = records.int(id, at.EXTRA);
    return extra === at.NO_EXTRA ? this.computePrefixCrc(id) : extras.int(extra, at.PREFIX_CRC) >>> 0;
  }

  /** Continues the checksum of a node's path over its stored data. Both checksums are signed. */
  withData(id: NodeId, pathCrc: number): number {
    if (!this.isEnabled) return 0;
    const memory = this.#memory;
    const dataLength = memory.records.int(id, at.DATA_LENGTH);
    if (dataLength <= 0) return pathCrc;
    const dataAt = memory.locate(id) + memory.slab.at;
    const { bytes, view } = memory.slab.memory;
    if (dataLength > WORDS_MAX_BYTES) return this.crc32(bytes, dataAt, dataAt + dataLength, pathCrc >>> 0) | 0;
    return crc32OfView(view, dataAt, dataAt + dataLength, pathCrc);
  }

  /** Computes the prefix checksum from the stored path and data, ignoring the cached value. */
  computePrefixCrc(id: NodeId): number {
    if (!this.isEnabled) return 0;
    const memory = this.#memory;
    const pathEnd = pathLength(memory, id);
    const path = memory.scratch(pathEnd);
    copyPath(memory, id, path, 0);
    return this.withData(id, this.crc32(path, 0, pathEnd, 0) | 0) >>> 0;
  }

  /** Whether the node is below /zookeeper, and so excluded from the tree digest. */
  isUndigested(id: NodeId): boolean {
    return this.hasUndigested(this.#memory.records.int(id, at.PARENT));
  }

  /** Whether the children of `parent` (which may be NONE) are excluded from the tree digest. */
  hasUndigested(parent: NodeId): boolean {
    if (parent === NONE || parent === ROOT) return false;
    const memory = this.#memory;
    if ((memory.extraInt(parent, at.FLAGS) & at.UNDIGESTED) !== 0) return true;
    if (memory.records.int(parent, at.PARENT) !== ROOT) return false;
    return memory.records.int(parent, at.NAME_LENGTH) === UNDIGESTED.length && nameOf(memory, parent) === UNDIGESTED;
  }

  /**
   * Updates the node's digest and the tree digest after a change. Pass the prefix checksum and the digest if they are
   * already known.
   */
  update(id: NodeId, prefixCrc?: number, knownDigest?: number): void {
    if (!this.isEnabled) return;
    const memory = this.#memory;
    const { records, extras } = memory;
    const extra = records.int(id, at.EXTRA);
    if (extra !== at.NO_EXTRA && (extras.int(extra, at.FLAGS) & at.UNDIGESTED) !== 0) return;
    if (knownDigest !== undefined) return this.#set(id, knownDigest);
    const crc = prefixCrc ?? this.prefixCrc(id);
    if (extra === at.NO_EXTRA) {
      const r = records.start(id);
      return this.#set(id, newNodeDigest(crc, records.chunk(id), r + at.CZXID, r + at.CTIME));
    }
    copyDigestedStat(memory, id, this.#stat);
    this.#set(id, crc32OfView(this.#stat, 0, DIGEST_STAT_BYTES, crc));
  }

  /**
   * Like {@link update}, for a node that has no digest yet and no extra record. Its record is at `record[r]`. Its path
   * must be ASCII once the snapshot is loaded, because {@link inOtherLocales} is not updated.
   */
  addNew(record: Int32Array, r: number, prefixCrc: number): void {
    if (!this.isEnabled) return;
    const digest = newNodeDigest(prefixCrc, record, r + at.CZXID, r + at.CTIME);
    record[r + at.DIGEST] = digest;
    this.ofTree.add(digest >>> 0);
  }

  /** @param digest a signed or unsigned 32-bit integer */
  #set(id: NodeId, digest: number): void {
    const record = this.#memory.records.chunk(id);
    const index = this.#memory.records.start(id) + at.DIGEST;
    this.ofTree.subtract((record[index] as number) >>> 0);
    this.ofTree.add(digest >>> 0);
    record[index] = digest;
    this.inOtherLocales.changed(id);
  }
}
