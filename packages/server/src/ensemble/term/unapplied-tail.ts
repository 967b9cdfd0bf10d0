import { Fifo, internalSizes, invariant } from "@vivarium/core/base";
import { Reader } from "@vivarium/core/jute";
import { assertEntryZxid, readTxn, type Zxid } from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import type { Database } from "../../service/index.ts";
import type { DataTree } from "../../tree/index.ts";
import type { CommittedLog, LogEntry } from "../../zab/index.ts";

/**
 * The entries that this member has logged in the current term but not yet applied. When the term ends they are applied,
 * committed or not, so that the next vote reflects everything on disk. They are kept in memory because rereading a long
 * log would prolong the failover.
 */
export class UnappliedTail {
  readonly #entries = new Fifo<LogEntry>();

  /**
   * Adds a logged entry, and drops the entries that have been applied.
   *
   * @param applied the last zxid applied to the tree
   */
  push(entry: LogEntry, applied: Zxid): void {
    this.#dropApplied(applied);
    invariant(entry.zxid > (this.#entries.last()?.zxid ?? -1), "entries are appended in zxid order");
    this.#entries.push(entry);
  }

  #dropApplied(applied: Zxid): void {
    while ((this.#entries.peek()?.zxid ?? Number.POSITIVE_INFINITY) <= applied) this.#entries.shift();
  }

  /** Applies the remaining entries to the tree and adds them to `log`, so that the next term starts from them. */
  async applyTo(database: Database, log: CommittedLog, clock: Clock): Promise<void> {
    const { tree } = database;
    let applied = 0;
    for (let next = this.#take(tree); next !== undefined; next = this.#take(tree)) {
      assertEntryZxid(next.entry, next.zxid, "that is applied");
      database.applyUncommitted(readTxn(new Reader(next.entry)));
      if (next.zxid > log.last) log.add(next.zxid, next.entry);
      if (++applied % internalSizes.tailSliceCount === 0) await new Promise<void>((resolve) => clock.defer(resolve));
    }
  }

  /** Removes and returns the oldest entry that the tree has not applied, or undefined if there is none. */
  #take({ lastProcessedZxid }: DataTree): LogEntry | undefined {
    this.#dropApplied(lastProcessedZxid);
    return this.#entries.shift();
  }

  /** Discards all entries, for example after the tree was reloaded from disk. */
  clear(): void {
    this.#entries.clear();
  }
}
