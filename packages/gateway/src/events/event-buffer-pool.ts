import type { MemoryAccount, MemoryAccounts } from "@vivarium/core/runtime";
import type { EventBuffer } from "./event-buffer.ts";

/**
 * The fraction of the memory budget that all event buffers together may use. The budget cannot reclaim their memory, so
 * they must limit themselves.
 */
const BUDGET_SHARE = 1 / 8;
/**
 * The fraction of the limit that remains after trimming. Trimming visits every buffer, so it frees enough space to run
 * rarely.
 */
const TRIMMED_SHARE = 3 / 4;

/**
 * Limits the total size of all feeds' event buffers. When the limit is exceeded, the largest buffers drop their oldest
 * events. A reader that had not yet received the dropped events gets a `gap` event.
 */
export class EventBufferPool {
  readonly #maxBytes: number;
  readonly #budget: MemoryAccounts;
  readonly #account: MemoryAccount;
  /** The size that is counted for each buffer. */
  readonly #sizeByBuffer = new Map<EventBuffer, number>();
  #sizeBytes = 0;

  constructor(maxBytes: number, budget: MemoryAccounts) {
    this.#maxBytes = maxBytes;
    this.#budget = budget;
    this.#account = budget.open({ kind: "gateway" });
  }

  /** Records the new size of a buffer that has grown, and trims the buffers if they exceed the limit. */
  update(buffer: EventBuffer): void {
    this.#count(buffer);
    const limitBytes = Math.min(this.#maxBytes, BUDGET_SHARE * this.#budget.floorBytes);
    if (this.#sizeBytes > limitBytes) this.#trimTo(TRIMMED_SHARE * limitBytes);
    this.#account.set(this.#sizeBytes);
  }

  /** Empties a buffer and stops counting it. */
  remove(buffer: EventBuffer): void {
    buffer.trimTo(0);
    this.#count(buffer);
    this.#account.set(this.#sizeBytes);
  }

  #trimTo(targetBytes: number): void {
    for (let maxBytesPerBuffer = targetBytes; this.#sizeBytes > targetBytes; maxBytesPerBuffer *= TRIMMED_SHARE) {
      for (const buffer of this.#sizeByBuffer.keys()) {
        if (this.#sizeBytes <= targetBytes) return;
        buffer.trimTo(maxBytesPerBuffer);
        this.#count(buffer);
      }
    }
  }

  #count(buffer: EventBuffer): void {
    const { sizeBytes } = buffer;
    this.#sizeBytes += sizeBytes - (this.#sizeByBuffer.get(buffer) ?? 0);
    if (sizeBytes === 0) this.#sizeByBuffer.delete(buffer);
    else this.#sizeByBuffer.set(buffer, sizeBytes);
  }
}
