import type { MemoryBudget } from "@vivarium/core/base";

/** Output up to this size is small: its connection does not count here, and a read with such a reply never waits. */
export const SMALL_OUTPUT_BYTES = 64 << 10;
/** More than one well-behaved client has, with the default limit on the size of a node. */
const LARGE_SHARE_BYTES = 4 << 20;
const STALLED = "reads wait for memory; disconnected a client that does not read its replies";

/** A connection with large unsent output. */
export interface OutputHolder {
  /** The key of its address. */
  readonly owner: string;
  /** Records that this much more time has passed. Returns whether the client has read nothing for too long. */
  hasStoppedReading(elapsedMs: number): boolean;
  shedNow(reason: string): void;
}

/** The sum of the output that clients have not read yet. See docs/internals/memory.md#unsent-replies. */
export class UnsentOutput {
  readonly #budget: MemoryBudget;
  readonly #holders = new Map<OutputHolder, number>();
  #bytes = 0;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /**
   * Whether unsent output takes more than the budget has left. Without such output, waiting would free nothing, so memory is
   * then not short even if the budget is full.
   */
  get isShort(): boolean {
    return this.#bytes > 0 && this.#bytes > this.#budget.limitBytes - this.#budget.usedBytes;
  }

  /** @param bytes the memory that the connection's output takes; 0 if that is small */
  set(holder: OutputHolder, bytes: number): void {
    this.#bytes += bytes - (this.#holders.get(holder) ?? 0);
    if (bytes === 0) this.#holders.delete(holder);
    else this.#holders.set(holder, bytes);
  }

  /**
   * Returns a test of whether an address has so small a share of the current output that its read need not wait: one other
   * address has all of it, or would still have twice as much after that reply.
   */
  smallShareTest(): (owner: string, replyBytes: number) => boolean {
    const byOwner = new Map<string, number>();
    for (const [holder, bytes] of this.#holders) byOwner.set(holder.owner, (byOwner.get(holder.owner) ?? 0) + bytes);
    const mostBytes = [...byOwner.values()].reduce((most, bytes) => Math.max(most, bytes), 0);
    return (owner, replyBytes) => {
      if (byOwner.size === 1 && !byOwner.has(owner)) return true;
      return mostBytes >= Math.max(2 * ((byOwner.get(owner) ?? 0) + replyBytes), LARGE_SHARE_BYTES);
    };
  }

  /** Call this at this interval while a read waits for memory. A stall of the server then counts as one interval. */
  shedStalled(intervalMs: number): void {
    for (const holder of this.#holders.keys()) {
      if (holder.hasStoppedReading(intervalMs) && this.isShort) holder.shedNow(STALLED);
    }
  }
}
