import type { MemoryAccount, MemoryBudget } from "@vivarium/core/runtime";
import type { Journal } from "./journal.ts";

/**
 * The fraction of the memory budget that all journals together may use. The budget cannot reclaim their memory, so they
 * must limit themselves.
 */
const BUDGET_SHARE = 1 / 8;
/**
 * The fraction of the limit that remains after trimming. Trimming visits every journal, so it frees enough space to run
 * rarely.
 */
const TRIMMED_SHARE = 3 / 4;

/**
 * Limits the total size of all feeds' buffers of recent events ({@link Journal}) to `maxJournalBytes`. When the
 * limit is exceeded, the largest journals drop their oldest events. A reader that had not yet received the dropped
 * events gets a `gap` event.
 */
export class JournalPool {
  readonly #maxBytes: number;
  readonly #budget: MemoryBudget;
  readonly #account: MemoryAccount;
  /** The size that is counted for each journal. */
  readonly #sizeByJournal = new Map<Journal, number>();
  #sizeBytes = 0;

  constructor(maxBytes: number, budget: MemoryBudget) {
    this.#maxBytes = maxBytes;
    this.#budget = budget;
    this.#account = budget.open({ kind: "gateway" });
  }

  /** Records the new size of a journal that has grown, and trims the journals if they exceed the limit. */
  update(journal: Journal): void {
    this.#count(journal);
    const limitBytes = Math.min(this.#maxBytes, BUDGET_SHARE * this.#budget.limitBytes);
    if (this.#sizeBytes > limitBytes) this.#trimTo(TRIMMED_SHARE * limitBytes);
    this.#account.set(this.#sizeBytes);
  }

  /** Empties a journal and stops counting it. */
  remove(journal: Journal): void {
    journal.trimTo(0);
    this.#count(journal);
    this.#account.set(this.#sizeBytes);
  }

  #trimTo(targetBytes: number): void {
    for (let maxBytesPerJournal = targetBytes; this.#sizeBytes > targetBytes; maxBytesPerJournal *= TRIMMED_SHARE) {
      for (const journal of this.#sizeByJournal.keys()) {
        if (this.#sizeBytes <= targetBytes) return;
        journal.trimTo(maxBytesPerJournal);
        this.#count(journal);
      }
    }
  }

  #count(journal: Journal): void {
    const { sizeBytes } = journal;
    this.#sizeBytes += sizeBytes - (this.#sizeByJournal.get(journal) ?? 0);
    if (sizeBytes === 0) this.#sizeByJournal.delete(journal);
    else this.#sizeByJournal.set(journal, sizeBytes);
  }
}
