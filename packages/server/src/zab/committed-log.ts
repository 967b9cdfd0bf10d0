import { invariant } from "@vivarium/core/base";
import { assertEntryZxid, type Zxid, zxidCounter, zxidEpoch } from "@vivarium/core/protocol";

export interface LogEntry {
  readonly zxid: Zxid;
  /** The transaction, encoded as in the transaction log. */
  readonly entry: Uint8Array;
}

/** The default number of entries in the committed log (Apache's `zookeeper.commitLogCount`). */
export const COMMIT_LOG_COUNT = 500;

/**
 * The most bytes that the committed log keeps to satisfy `commitLogCount`. The cap does not depend on available memory,
 * because a sync queues all of these bytes at once.
 */
export const MAX_CATCH_UP_BYTES = 64 << 20;

/** The estimated memory overhead of an entry, in addition to its encoded bytes. */
export const ENTRY_OVERHEAD_BYTES = 64;

/**
 * Whether `zxid` directly follows `previous`: it has the next counter in the same epoch, or counter 1 in a later epoch.
 */
export function isSuccessor(zxid: Zxid, previous: Zxid): boolean {
  return zxid === previous + 1 || (zxidEpoch(zxid) > zxidEpoch(previous) && zxidCounter(zxid) === 1);
}

/**
 * The most recently committed transactions, in memory and without gaps. A leader uses them to sync learners that are
 * only slightly behind. A server keeps one instance across roles, so a new leader can serve what it received as a
 * follower.
 *
 *   before ─► consecutive entries ─► last
 *
 * @see ZKDatabase.committedLog, ZOOKEEPER-4925
 */
export class CommittedLog {
  readonly #limit: number;
  readonly #keptBytes: number;
  readonly #maxBytes: number;
  #bytes = 0;
  /** Entries before index `#first` have been evicted. The array is compacted periodically. */
  #entries: LogEntry[] = [];
  #first = 0;
  #before: Zxid;
  #last: Zxid;
  /** Entries after this zxid are never evicted. A leader sets it to the last zxid that its tree has applied. */
  keepAfter: Zxid = Number.POSITIVE_INFINITY;
  /**
   * While this is set, only `maxBytes` limits the log. A leader sets it while it reads older entries from disk for a
   * learner, because those are useless once there is a gap between them and this log.
   */
  ignoresCount = false;

  /**
   * @param last the last zxid applied to the tree; the first entry follows it
   * @param keptBytes more than `limit` entries are kept while their total size is at most this
   * @param maxBytes fewer than `limit` entries are kept if their total size exceeds both this and `keptBytes`
   */
  constructor(last: Zxid, limit = COMMIT_LOG_COUNT, keptBytes = 0, maxBytes = MAX_CATCH_UP_BYTES) {
    this.#before = last;
    this.#last = last;
    this.#limit = limit;
    this.#keptBytes = keptBytes;
    this.#maxBytes = maxBytes;
  }

  /** The memory used by the entries. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The zxid directly before the first entry. */
  get before(): Zxid {
    return this.#before;
  }

  get last(): Zxid {
    return this.#last;
  }

  get length(): number {
    return this.#entries.length - this.#first;
  }

  /** Removes all entries and restarts the log after `last`, the tree's current zxid. */
  reset(last: Zxid): void {
    this.#entries = [];
    this.#first = 0;
    this.#bytes = 0;
    this.#before = last;
    this.#last = last;
  }

  /**
   * Appends a transaction. If it does not directly follow the last entry, the log is reset first, so that no sync spans
   * a gap.
   */
  add(zxid: Zxid, entry: Uint8Array): void {
    invariant(zxid > this.last, "transactions are committed in zxid order");
    assertEntryZxid(entry, zxid, "that is committed");
    if (!isSuccessor(zxid, this.last)) this.reset(zxid - 1);
    this.#entries.push({ zxid, entry });
    this.#last = zxid;
    this.#bytes += entry.length + ENTRY_OVERHEAD_BYTES;
    const limit = this.ignoresCount ? Number.POSITIVE_INFINITY : this.#limit;
    while ((this.length > limit || this.#bytes > this.#maxBytes) && this.#bytes > this.#keptBytes) {
      const oldest = this.#entries[this.#first] as LogEntry;
      if (oldest.zxid > this.keepAfter) break;
      this.#before = oldest.zxid;
      this.#bytes -= oldest.entry.length + ENTRY_OVERHEAD_BYTES;
      this.#first++;
    }
    if (this.#first > this.length) {
      this.#entries.splice(0, this.#first);
      this.#first = 0;
    }
  }

  /** Returns the highest known zxid that is at most `zxid`, or undefined if `zxid` is older than `before`. */
  floor(zxid: Zxid): Zxid | undefined {
    if (zxid < this.#before) return undefined;
    const index = this.#indexAfter(zxid) - 1;
    return index < this.#first ? this.#before : (this.#entries[index] as LogEntry).zxid;
  }

  /** Returns the entry with this zxid, or undefined if the log does not hold it. */
  entryAt(zxid: Zxid): Uint8Array | undefined {
    const index = this.#indexAfter(zxid) - 1;
    const candidate = index < this.#first ? undefined : this.#entries[index];
    return candidate?.zxid === zxid ? candidate.entry : undefined;
  }

  /** Entries after `zxid`, in order. */
  after(zxid: Zxid): LogEntry[] {
    invariant(zxid >= this.#before, "a sync never reads entries that the committed log has evicted");
    return this.#entries.slice(this.#indexAfter(zxid));
  }

  /** Index of the first entry after `zxid`. */
  #indexAfter(zxid: Zxid): number {
    let low = this.#first;
    let high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#entries[middle] as LogEntry).zxid <= zxid) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
