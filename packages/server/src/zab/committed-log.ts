/**
 * The last committed transactions in memory, without a gap, from which a leader serves learners that are only a little
 * behind. One per server: it outlives roles, so that a new leader can serve what it learned as a follower.
 *
 *   before ─► entries, each the successor of the one before it ─► last
 *
 * @see known-protocol-bugs, 4925 and design rule 6
 */
import { invariant } from "@vivarium/core/base";
import { assertEntryZxid, type Zxid, zxidCounter, zxidEpoch } from "@vivarium/core/protocol";

export interface LogEntry {
  readonly zxid: Zxid;
  /** Header, body and digest, as in the log. */
  readonly entry: Uint8Array;
}

/** Apache's `zookeeper.commitLogCount`. */
export const COMMIT_LOG_COUNT = 500;

/** The most that is kept for the sake of that count, however much memory there is: a learner is sent all of it at once. */
export const MAX_CATCH_UP_BYTES = 64 << 20;

/** What an entry takes beside its bytes. */
export const ENTRY_BYTES = 64;

/** Within an epoch counters follow each other; a later epoch begins with 1. */
export function isSuccessor(zxid: Zxid, previous: Zxid): boolean {
  return zxid === previous + 1 || (zxidEpoch(zxid) > zxidEpoch(previous) && zxidCounter(zxid) === 1);
}

export class CommittedLog {
  readonly #limit: number;
  readonly #keptBytes: number;
  readonly #maxBytes: number;
  /** Of the entries that are here. */
  #bytes = 0;
  /** Entries before `#first` are dropped already; compacted now and then. */
  #entries: LogEntry[] = [];
  #first = 0;
  #before: Zxid;
  #last: Zxid;
  /** Entries after this one are kept whatever the limit says: a leader sets it to what its tree has applied. */
  keepAfter: Zxid = Number.POSITIVE_INFINITY;

  /**
   * @param last what the tree stands at; entries follow it.
   * @param keptBytes more than `limit` entries are kept as long as they take no more than this.
   * @param maxBytes fewer than `limit` entries are kept if they take more than this, and more than `keptBytes`.
   */
  constructor(last: Zxid, limit = COMMIT_LOG_COUNT, keptBytes = 0, maxBytes = MAX_CATCH_UP_BYTES) {
    this.#before = last;
    this.#last = last;
    this.#limit = limit;
    this.#keptBytes = keptBytes;
    this.#maxBytes = maxBytes;
  }

  /** The memory that its entries take. */
  get bytes(): number {
    return this.#bytes;
  }

  /** What stands directly before the first entry; history before it is not here. */
  get before(): Zxid {
    return this.#before;
  }

  get last(): Zxid {
    return this.#last;
  }

  get length(): number {
    return this.#entries.length - this.#first;
  }

  /** Forgets all: the tree now stands at `last`, however it came there. */
  reset(last: Zxid): void {
    this.#entries = [];
    this.#first = 0;
    this.#bytes = 0;
    this.#before = last;
    this.#last = last;
  }

  /** Adds the successor. One that is not begins the log anew, for nobody may be served across a gap. */
  add(zxid: Zxid, entry: Uint8Array, { checked = true } = {}): void {
    invariant(zxid > this.last, "transactions are committed in zxid order");
    assertEntryZxid(entry, zxid, "that is committed");
    if (checked && !isSuccessor(zxid, this.last)) this.reset(zxid - 1);
    this.#entries.push({ zxid, entry });
    this.#last = zxid;
    this.#bytes += entry.length + ENTRY_BYTES;
    while ((this.length > this.#limit || this.#bytes > this.#maxBytes) && this.#bytes > this.#keptBytes) {
      const oldest = this.#entries[this.#first] as LogEntry;
      if (oldest.zxid > this.keepAfter) break;
      this.#before = oldest.zxid;
      this.#bytes -= oldest.entry.length + ENTRY_BYTES;
      this.#first++;
    }
    if (this.#first > this.length) {
      this.#entries.splice(0, this.#first);
      this.#first = 0;
    }
  }

  /** The last zxid of this history that is not after `zxid`; undefined if that is before all that is here. */
  floor(zxid: Zxid): Zxid | undefined {
    if (zxid < this.#before) return undefined;
    const index = this.#indexAfter(zxid) - 1;
    return index < this.#first ? this.#before : (this.#entries[index] as LogEntry).zxid;
  }

  /** The entry of this transaction; undefined if it is not here. */
  entryAt(zxid: Zxid): Uint8Array | undefined {
    const index = this.#indexAfter(zxid) - 1;
    const found = index < this.#first ? undefined : this.#entries[index];
    return found?.zxid === zxid ? found.entry : undefined;
  }

  /** Entries after `zxid`, in order. */
  after(zxid: Zxid): LogEntry[] {
    invariant(zxid >= this.#before, "nobody is served history that the committed log has dropped");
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
