import type { Clock } from "./clock.ts";

/** An item or an address that has waited this long is overdue. */
const OVERDUE_MS = 1000;
/** At least one in this many turns goes to those that have waited longest, so that no stream of newcomers starves them. */
const FAIR_TURN_INTERVAL = 8;

/**
 * A queue for clients that give up after a time. If more arrive than can be served, a queue that serves the oldest first
 * serves each one just before it gives up, and so none of them succeeds.
 *
 * The addresses take turns. If an address has an overdue item, its newest goes first. If there are so many addresses that
 * some are overdue, all of those share one turn per round until they have no items left. A short queue keeps the order of
 * arrival, because clients that return as soon as they are served would starve the others. The owner limits the size.
 */
export class NewestFirstQueue<Item> {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** The items of each address, oldest first. No list is empty. */
  readonly #byAddress = new Map<string, Item[]>();
  /** How many turns each of those addresses has had. */
  readonly #turnCounts = new Map<string, number>();
  readonly #addedMs = new Map<Item, number>();
  /** Since when each address that is not overdue waits for its turn, longest first. */
  readonly #waitingSinceMs = new Map<string, number>();
  readonly #overdue = new Set<string>();
  #turnsSinceOverdue = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#addedMs.size;
  }

  countOf(address: string): number {
    return this.#byAddress.get(address)?.length ?? 0;
  }

  /** Adds an item. An item that is already waiting, under any address, keeps its place. */
  add(address: string, item: Item): void {
    if (this.#addedMs.has(item)) return;
    this.#addedMs.set(item, this.#clock.monotonicMs());
    this.#byAddress.getOrInsertComputed(address, () => []).push(item);
    if (!this.#overdue.has(address)) this.#waitingSinceMs.getOrInsert(address, this.#clock.monotonicMs());
  }

  /** Removes an item, and returns whether it was waiting. */
  delete(address: string, item: Item): boolean {
    const items = this.#byAddress.get(address) ?? [];
    const index = items.lastIndexOf(item);
    if (index === -1) return false;
    items.splice(index, 1);
    this.#addedMs.delete(item);
    if (items.length > 0) return true;
    this.#byAddress.delete(address);
    this.#turnCounts.delete(address);
    this.#endWait(address);
    return true;
  }

  /**
   * Removes and returns an item of the next address.
   * @param isEligible Selects the addresses that may be served now. The others keep their places. Default: all.
   */
  shift(isEligible: (address: string) => boolean = () => true): Item | undefined {
    this.#markOverdue();
    const nextInTurn = () => this.#waitingSinceMs.keys().find(isEligible);
    const nextOverdue = () => this.#overdue.values().find(isEligible);
    const hasRoundEnded = this.#turnsSinceOverdue >= Math.min(this.#waitingSinceMs.size, FAIR_TURN_INTERVAL - 1);
    const address = hasRoundEnded ? (nextOverdue() ?? nextInTurn()) : (nextInTurn() ?? nextOverdue());
    if (address === undefined) return undefined;
    const isOverdue = this.#overdue.has(address);
    this.#turnsSinceOverdue = isOverdue ? 0 : this.#turnsSinceOverdue + 1;
    const items = this.#byAddress.get(address) as Item[];
    const longestWaitMs = this.#clock.monotonicMs() - (this.#addedMs.get(items[0] as Item) as number);
    const turnCount = (this.#turnCounts.get(address) ?? 0) + 1;
    this.#turnCounts.set(address, turnCount);
    const item = items.at(longestWaitMs < OVERDUE_MS || turnCount % FAIR_TURN_INTERVAL === 0 ? 0 : -1) as Item;
    this.#endWait(address);
    if (isOverdue) this.#overdue.add(address);
    else this.#waitingSinceMs.set(address, this.#clock.monotonicMs());
    this.delete(address, item);
    return item;
  }

  oldestOfLargestAddress(): Item | undefined {
    let largest: readonly Item[] = [];
    for (const items of this.#byAddress.values()) if (items.length > largest.length) largest = items;
    return largest[0];
  }

  #endWait(address: string): void {
    this.#waitingSinceMs.delete(address);
    this.#overdue.delete(address);
  }

  #markOverdue(): void {
    const overdueIfBeforeMs = this.#clock.monotonicMs() - OVERDUE_MS;
    for (const [address, sinceMs] of this.#waitingSinceMs) {
      if (sinceMs >= overdueIfBeforeMs) return;
      this.#waitingSinceMs.delete(address);
      this.#overdue.add(address);
    }
  }
}
