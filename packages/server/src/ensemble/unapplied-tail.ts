/**
 * What this member has appended to its log in this term and not applied to its tree. When the term ends it is applied,
 * committed or not, so that the next vote speaks for all that is on disk. The log has it too, but takes as long to read
 * as it is long, and nobody can write meanwhile.
 */
import { Fifo, internalSizes, invariant } from "@vivarium/core/base";
import { Reader } from "@vivarium/core/jute";
import { assertEntryZxid, readTxn, type Zxid } from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import type { DataTree } from "../tree/index.ts";
import type { CommittedLog, LogEntry } from "../zab/index.ts";

export class UnappliedTail {
  readonly #entries = new Fifo<LogEntry>();

  /** @param applied the zxid at which the tree stands */
  push(entry: LogEntry, applied: Zxid): void {
    this.#forget(applied);
    invariant(entry.zxid > (this.#entries.last()?.zxid ?? -1), "the log grows in the order of zxids");
    this.#entries.push(entry);
  }

  #forget(applied: Zxid): void {
    while ((this.#entries.peek()?.zxid ?? Number.POSITIVE_INFINITY) <= applied) this.#entries.shift();
  }

  /** What a role that ends has logged and nobody has committed yet: the next one begins with it, in the tree and in `log`. */
  async applyTo(tree: DataTree, log: CommittedLog, clock: Clock): Promise<void> {
    let applied = 0;
    for (let next = this.#take(tree); next !== undefined; next = this.#take(tree)) {
      assertEntryZxid(next.entry, next.zxid, "that is applied");
      tree.apply(readTxn(new Reader(next.entry)));
      if (next.zxid > log.last) log.add(next.zxid, next.entry);
      if (++applied % internalSizes.tailSliceCount === 0) await new Promise<void>((resolve) => clock.defer(resolve));
    }
  }

  /** Takes out, oldest first, what the tree does not have; undefined when it has all. */
  #take({ lastProcessedZxid }: DataTree): LogEntry | undefined {
    this.#forget(lastProcessedZxid);
    return this.#entries.shift();
  }

  /** The tree was made anew from the log. */
  clear(): void {
    this.#entries.clear();
  }
}
