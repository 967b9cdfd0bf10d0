import { strict as assert } from "node:assert";
import type { LogEntry } from "../committed-log.ts";

/** Checks ZAB's safety properties on every transaction that a server exposes to clients. */
export class Checker {
  /** The global history: every transaction that any server has served, in order. */
  readonly committed: LogEntry[] = [];
  readonly #leaders = new Map<number, number>();

  /** Checks that an epoch has only one leader, and that this leader has every transaction served so far. */
  checkNewLeader(id: number, epoch: number, tree: readonly LogEntry[]): void {
    const other = this.#leaders.get(epoch);
    assert.ok(other === undefined, `epoch ${epoch} has leaders ${other} and ${id}`);
    this.#leaders.set(epoch, id);
    assert.ok(tree.length >= this.committed.length, `leader ${id} lacks committed transactions`);
    this.checkTree(id, tree);
  }

  /** Checks that a server's tree agrees with the global history. */
  checkTree(id: number, tree: readonly LogEntry[]): void {
    for (let index = 0; index < tree.length; index++) this.checkEntry(id, tree, index);
  }

  checkEntry(id: number, tree: readonly LogEntry[], index: number): void {
    const entry = tree[index] as LogEntry;
    const expectedEntry = this.committed[index];
    if (expectedEntry === undefined) this.committed.push(entry);
    else {
      assert.equal(entry.zxid, expectedEntry.zxid, `server ${id} diverges from the global history at index ${index}`);
      assert.deepEqual(
        entry.entry,
        expectedEntry.entry,
        `server ${id} has different bytes for transaction ${entry.zxid}`,
      );
    }
  }
}
