import { internalSizes } from "@vivarium/core/base";

/** So many characters of a path or an ID count as one more unit of work. */
const CHARACTERS_PER_UNIT = 64;

/**
 * What a long step does. A member that is partitioned soon runs out of transactions, but its clients can keep it reading
 * forever. Only a transaction may therefore postpone the member's own timeouts.
 */
export type StepKind = "transaction" | "read";

/**
 * Counts the work of a synchronous step, and calls `whileBusy` at regular amounts of it, so that a long step sends quorum
 * heartbeats. A unit takes at most a few microseconds: one operation, child, ACL entry or watcher.
 *
 * All loops of a step add to the same count. Nested loops that are each short are therefore noticed too.
 *
 * @see docs/internals/large-transactions.md
 */
export class WorkMeter {
  readonly #whileBusy: (() => void) | undefined;
  #units = 0;

  constructor(whileBusy?: () => void) {
    this.#whileBusy = whileBusy;
  }

  /** Begins a step, so that a series of short steps sends no heartbeat. */
  reset(): void {
    this.#units = 0;
  }

  /** Call this in each iteration of a loop whose length a client controls. */
  add(units = 1): void {
    this.#units += units;
    if (this.#units < internalSizes.whileBusyCount) return;
    this.#units = 0;
    this.#whileBusy?.();
  }

  /** Like {@link add}, for an iteration that processes a path or an ID of this length. */
  addText(length: number): void {
    this.add(1 + Math.floor(length / CHARACTERS_PER_UNIT));
  }
}
