import { invariant, type MemoryAccount, type MemoryAccounts } from "@vivarium/core/base";
import { asciiWrite, utf8Length, utf8Read, utf8Write } from "@vivarium/core/jute";
import { type ACL, EventType, type Zxid } from "@vivarium/core/protocol";
import { type AclTable, type ChangeRecorder, type ExactnessListener, heapOfAcl, OPEN_ACL_ID } from "../tree/index.ts";
import type { PathFilter } from "./path-filter.ts";

// The layout of a record. The path follows the header as UTF-8.
const ZXID_AT = 0;
const ACL_AT = 8;
const PARENT_ACL_AT = 12;
const PATH_BYTES_AT = 16;
const TYPE_AT = 20;
const HEADER_BYTES = 21;

const MAX_CHUNK_BYTES = 64 << 10;
/** A small history uses smaller chunks, so that dropping one loses only this share of it. */
const MIN_CHUNK_COUNT = 8;
/** The largest share of the memory budget that the history may use. */
const BUDGET_SHARE = 1 / 8;
/** The floor of a history that is not recording. */
const NOT_RECORDING = Number.POSITIVE_INFINITY;

/** Consecutive records. It is never empty while it is in the history. */
class EventChunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  length = 0;
  recordCount = 0;
  /** The position of the first record: its zxid, and the number of earlier records with that zxid. */
  firstZxid: Zxid = 0;
  firstChange = 0;
  /** The offset of the last record. */
  lastAt = 0;
  /** The IDs of the ACLs that the records use. */
  readonly aclIds: number[] = [];

  constructor(sizeBytes: number) {
    this.bytes = new Uint8Array(sizeBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  get lastZxid(): Zxid {
    return this.view.getFloat64(this.lastAt + ZXID_AT, true);
  }
}

const NO_CHUNK = new EventChunk(0);

interface RetainedAcl {
  readonly acl: readonly ACL[];
  readonly heapBytes: number;
  /** The newest chunk that uses the ACL. The ACL is dropped with it. */
  chunk: EventChunk;
}

export interface EventHistoryOptions {
  readonly acls: AclTable;
  /** The `watchHistoryBytes` setting. */
  readonly limitBytes: number;
  readonly budget: MemoryAccounts;
}

/**
 * The recent changes of one tree, from which watch events are replayed. Records are appended to off-heap chunks. At the
 * size limit, the oldest chunk is dropped and its memory is reused, so recording allocates nothing per change.
 *
 * The history keeps its own references to ACLs. Holding them in the tree's table would put them into snapshots.
 *
 * Invariant: the history has every change above `floorZxid`, in the order in which the tree applied them.
 */
export class EventHistory implements ChangeRecorder, ExactnessListener {
  readonly #options: EventHistoryOptions;
  /** Oldest first. */
  readonly #chunks: EventChunk[] = [];
  readonly #acls = new Map<number, RetainedAcl>();
  #newest = NO_CHUNK;
  /** An ACL that the newest chunk is known to retain. Consecutive changes usually share one. */
  #lastAclId = OPEN_ACL_ID;
  #account: MemoryAccount | undefined;
  #sizeBytes = 0;
  #floorZxid: Zxid = NOT_RECORDING;

  constructor(options: EventHistoryOptions) {
    this.#options = options;
  }

  /** Changes up to this zxid may be missing. Infinity while the tree is not exact. */
  get floorZxid(): Zxid {
    return this.#floorZxid;
  }

  /** The memory of the chunks and of the ACLs that they retain. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get recordCount(): number {
    return this.#chunks.reduce((sum, chunk) => sum + chunk.recordCount, 0);
  }

  begin(zxid: Zxid): void {
    this.#account = this.#options.budget.open({ kind: "history" });
    this.#floorZxid = zxid;
  }

  end(): void {
    this.forgetThrough(NOT_RECORDING);
    this.#account?.close();
  }

  forgetThrough(zxid: Zxid): void {
    while (this.#chunks.length > 0) this.#dropOldest();
    this.#floorZxid = Math.max(this.#floorZxid, zxid);
    this.#account?.set(this.#sizeBytes);
  }

  changed(type: EventType, path: string, zxid: Zxid, aclId: number, parentAclId: number): void {
    if (zxid <= this.#floorZxid) return;
    let chunk = this.#newest;
    let pathBytes = path.length;
    if (!asciiWrite(path, chunk.bytes, chunk.length + HEADER_BYTES)) {
      pathBytes = utf8Length(path);
      if (chunk.length + HEADER_BYTES + pathBytes > chunk.bytes.length) chunk = this.#addChunk(zxid, pathBytes);
      if (chunk === NO_CHUNK) return;
      utf8Write(path, chunk.bytes, chunk.length + HEADER_BYTES);
    }
    const { view, length: at } = chunk;
    view.setFloat64(at + ZXID_AT, zxid, true);
    view.setInt32(at + ACL_AT, aclId, true);
    view.setInt32(at + PARENT_ACL_AT, parentAclId, true);
    view.setInt32(at + PATH_BYTES_AT, pathBytes, true);
    view.setUint8(at + TYPE_AT, type);
    chunk.lastAt = at;
    chunk.length = at + HEADER_BYTES + pathBytes;
    chunk.recordCount++;
    if (aclId !== OPEN_ACL_ID && aclId !== this.#lastAclId) this.#retain(aclId);
    if (parentAclId !== OPEN_ACL_ID && parentAclId !== this.#lastAclId) this.#retain(parentAclId);
  }

  /** The memory budget's limit can change while the server runs. */
  get #limitBytes(): number {
    const { limitBytes, budget } = this.#options;
    return Math.min(limitBytes, budget.floorBytes * BUDGET_SHARE);
  }

  /** Starts a chunk for a record. Returns NO_CHUNK, with the history emptied, if the record alone exceeds the limit. */
  #addChunk(zxid: Zxid, pathBytes: number): EventChunk {
    const limitBytes = this.#limitBytes;
    const usualBytes = Math.min(MAX_CHUNK_BYTES, Math.floor(limitBytes / MIN_CHUNK_COUNT));
    const sizeBytes = Math.max(usualBytes, HEADER_BYTES + pathBytes);
    if (sizeBytes > limitBytes) {
      this.forgetThrough(zxid);
      return NO_CHUNK;
    }
    const firstChange = this.#countChangesOf(zxid);
    let dropped = NO_CHUNK;
    while (this.#sizeBytes + sizeBytes > limitBytes) dropped = this.#dropOldest();
    const chunk = dropped.bytes.length === sizeBytes ? dropped : new EventChunk(sizeBytes);
    chunk.firstZxid = zxid;
    chunk.firstChange = firstChange;
    this.#chunks.push(chunk);
    this.#newest = chunk;
    this.#lastAclId = OPEN_ACL_ID;
    this.#sizeBytes += sizeBytes;
    this.#account?.set(this.#sizeBytes);
    return chunk;
  }

  /** Counts the records of the transaction that is being applied. It reads at most the newest chunk. */
  #countChangesOf(zxid: Zxid): number {
    const chunk = this.#newest;
    if (chunk === NO_CHUNK || chunk.lastZxid !== zxid) return 0;
    const cursor = new HistoryCursor([chunk], 0);
    while (cursor.next());
    return cursor.change + 1;
  }

  #retain(aclId: number): void {
    const chunk = this.#newest;
    // The node's ACL can exceed the limit and empty the history before the parent's ACL is retained.
    if (chunk === NO_CHUNK) return;
    this.#lastAclId = aclId;
    const retained = this.#acls.get(aclId);
    if (retained?.chunk === chunk) return;
    chunk.aclIds.push(aclId);
    if (retained !== undefined) {
      retained.chunk = chunk;
      return;
    }
    const acl = this.#options.acls.get(aclId);
    const heapBytes = heapOfAcl(acl);
    this.#acls.set(aclId, { acl, heapBytes, chunk });
    this.#sizeBytes += heapBytes;
    while (this.#sizeBytes > this.#limitBytes) this.#dropOldest();
    this.#account?.set(this.#sizeBytes);
  }

  /** Drops the oldest chunk, and returns it empty. */
  #dropOldest(): EventChunk {
    const chunk = this.#chunks.shift();
    invariant(chunk !== undefined, "an event history without chunks uses no memory");
    this.#floorZxid = Math.max(this.#floorZxid, chunk.lastZxid);
    this.#sizeBytes -= chunk.bytes.length;
    for (const aclId of chunk.aclIds.splice(0)) {
      const retained = this.#acls.get(aclId);
      if (retained?.chunk !== chunk) continue;
      this.#acls.delete(aclId);
      this.#sizeBytes -= retained.heapBytes;
    }
    chunk.length = 0;
    chunk.recordCount = 0;
    if (chunk === this.#newest) this.#newest = NO_CHUNK;
    return chunk;
  }

  /** Returns the ACL with an ID from one of the records. */
  aclOf(aclId: number): readonly ACL[] {
    const acl = aclId === OPEN_ACL_ID ? this.#options.acls.get(aclId) : this.#acls.get(aclId)?.acl;
    invariant(acl !== undefined, "the event history retains the ACLs of its records");
    return acl;
  }

  /** Returns a cursor whose first record is at most one chunk before this position. It is valid until the next change. */
  seek(zxid: Zxid, change: number): HistoryCursor {
    const chunks = this.#chunks;
    const index = chunks.findLastIndex(
      (chunk) => chunk.firstZxid < zxid || (chunk.firstZxid === zxid && chunk.firstChange <= change),
    );
    return new HistoryCursor(chunks, Math.max(0, index));
  }
}

/** Reads records in order. Its fields describe the current record once `next` has returned true. */
export class HistoryCursor {
  zxid: Zxid = 0;
  /** The number of earlier records with the same zxid. */
  change = 0;
  readonly #chunks: readonly EventChunk[];
  #nextChunk: number;
  #chunk = NO_CHUNK;
  #at = 0;
  #end = 0;

  constructor(chunks: readonly EventChunk[], firstChunk: number) {
    this.#chunks = chunks;
    this.#nextChunk = firstChunk;
  }

  /** Moves to the next record. Returns false if there is none. */
  next(): boolean {
    if (this.#end === this.#chunk.length) {
      const chunk = this.#chunks[this.#nextChunk];
      if (chunk === undefined) return false;
      this.#nextChunk++;
      this.#chunk = chunk;
      this.#end = 0;
      this.zxid = chunk.firstZxid;
      this.change = chunk.firstChange - 1;
    }
    const { view } = this.#chunk;
    this.#at = this.#end;
    this.#end = this.#at + HEADER_BYTES + view.getInt32(this.#at + PATH_BYTES_AT, true);
    const zxid = view.getFloat64(this.#at + ZXID_AT, true);
    this.change = zxid === this.zxid ? this.change + 1 : 0;
    this.zxid = zxid;
    return true;
  }

  get sizeBytes(): number {
    return this.#end - this.#at;
  }

  /** The size of this record and all later ones. */
  get remainingBytes(): number {
    const laterBytes = this.#chunks.slice(this.#nextChunk).reduce((sum, chunk) => sum + chunk.length, 0);
    return this.#chunk.length - this.#at + laterBytes;
  }

  get type(): EventType {
    return this.#chunk.view.getUint8(this.#at + TYPE_AT) as EventType;
  }

  get aclId(): number {
    return this.#chunk.view.getInt32(this.#at + ACL_AT, true);
  }

  get parentAclId(): number {
    return this.#chunk.view.getInt32(this.#at + PARENT_ACL_AT, true);
  }

  readPath(): string {
    return utf8Read(this.#chunk.bytes, this.#at + HEADER_BYTES, this.#end);
  }

  /** Tests the record without decoding its path. */
  passes(filter: PathFilter): boolean {
    const affectsParent = this.type !== EventType.NodeDataChanged;
    return filter.mayMatch(this.#chunk.bytes, this.#at + HEADER_BYTES, this.#end, affectsParent);
  }
}
