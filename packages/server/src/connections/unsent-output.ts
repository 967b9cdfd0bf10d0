import type { MemoryBudget } from "../memory/index.ts";

/** Output up to this size is small: its connection does not count here, and a read with such a reply never waits. */
export const SMALL_OUTPUT_BYTES = 64 << 10;
/** More than one well-behaved client has, with the default limit on the size of a node. */
const LARGE_SHARE_BYTES = 4 << 20;
/** The reads that go ahead then add at most half to the output, which fits into what the budget has left when it becomes short. */
const DOMINANT_SHARE = 2 / 3;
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
  readonly #byOwner = new Map<string, number>();
  /** The addresses that have at least `LARGE_SHARE_BYTES`. */
  readonly #largeOwners = new Set<string>();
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
    const { owner } = holder;
    const growthBytes = bytes - (this.#holders.get(holder) ?? 0);
    const ownerBytes = (this.#byOwner.get(owner) ?? 0) + growthBytes;
    this.#bytes += growthBytes;
    if (bytes === 0) this.#holders.delete(holder);
    else this.#holders.set(holder, bytes);
    if (ownerBytes === 0) this.#byOwner.delete(owner);
    else this.#byOwner.set(owner, ownerBytes);
    if (ownerBytes < LARGE_SHARE_BYTES) this.#largeOwners.delete(owner);
    else this.#largeOwners.add(owner);
  }

  /**
   * Whether an address has so small a share of the output that its read need not wait: one other address has all of it, or most
   * of it belongs to large addresses that would each still have twice as much after this reply.
   */
  hasSmallShare(owner: string, replyBytes: number): boolean {
    if (this.#byOwner.size === 1 && !this.#byOwner.has(owner)) return true;
    const ownBytes = (this.#byOwner.get(owner) ?? 0) + replyBytes;
    let largerBytes = 0;
    for (const other of this.#largeOwners) {
      const bytes = this.#byOwner.get(other) ?? 0;
      if (bytes >= 2 * ownBytes) largerBytes += bytes;
    }
    return largerBytes >= DOMINANT_SHARE * this.#bytes;
  }

  /** Call this at this interval while a read waits for memory. A stall of the server then counts as one interval. */
  shedStalled(intervalMs: number): void {
    for (const holder of this.#holders.keys()) {
      if (holder.hasStoppedReading(intervalMs) && this.isShort) holder.shedNow(STALLED);
    }
  }
}
