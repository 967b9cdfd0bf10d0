/** Which entries of a full {@link FairPool} may be evicted. Each function gets one client's entries, oldest first. */
export interface EvictionPolicy<T> {
  /** Selects an unused entry, whose eviction does not affect its owner. Any client's new entry may replace it. */
  idle?(entries: readonly T[]): T | undefined;
  /** Selects the entry to evict from a client that holds more than an equal share. */
  surplus?(entries: readonly T[]): T | undefined;
  /** Selects an entry of the requesting client that the same client's new entry may replace. */
  own?(entries: readonly T[]): T | undefined;
}

/**
 * A pool of limited size that one client cannot monopolize. It only tracks entries; the caller must close an evicted
 * entry.
 *
 * @example
 * if (pool.isFull) {
 *   const victim = pool.evictFor(client, { surplus: (entries) => entries[0] });
 *   if (victim === undefined) throw new Error("full");
 *   victim.close();
 * }
 * pool.add(client, entry);
 */
export class FairPool<T> {
  readonly #limit: number;
  readonly #owners = new Map<T, string>();
  readonly #byClient = new Map<string, Set<T>>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  get isFull(): boolean {
    return this.#owners.size >= this.#limit;
  }

  /** Returns the entries of a client, oldest first. */
  entriesOf(client: string): T[] {
    return [...(this.#byClient.get(client) ?? [])];
  }

  add(client: string, entry: T): void {
    this.#owners.set(entry, client);
    this.#byClient.set(client, (this.#byClient.get(client) ?? new Set<T>()).add(entry));
  }

  /** Makes an entry the newest of its client. */
  touch(entry: T): void {
    const client = this.#owners.get(entry);
    const entries = client === undefined ? undefined : this.#byClient.get(client);
    if (entries?.delete(entry)) entries.add(entry);
  }

  /** Removes an entry. Does nothing if the entry is not in the pool. */
  delete(entry: T): void {
    const client = this.#owners.get(entry);
    if (client === undefined) return;
    this.#owners.delete(entry);
    const entries = this.#byClient.get(client);
    entries?.delete(entry);
    if (entries?.size === 0) this.#byClient.delete(client);
  }

  /**
   * Evicts one entry to make space for `client`. The first choice is an idle entry. The second is an entry of the
   * client with the most entries, if that client keeps at least as many as `client`. The last is an entry of `client`
   * itself.
   * @returns the evicted entry, or undefined if the policy allows no eviction
   */
  evictFor(client: string, policy: EvictionPolicy<T>): T | undefined {
    const victim =
      this.#idle(policy) ?? policy.surplus?.(this.#surplusFor(client)) ?? policy.own?.(this.entriesOf(client));
    if (victim !== undefined) this.delete(victim);
    return victim;
  }

  #idle(policy: EvictionPolicy<T>): T | undefined {
    if (policy.idle === undefined) return undefined;
    for (const entries of [...this.#byClient.values()].sort((a, b) => b.size - a.size)) {
      const idle = policy.idle([...entries]);
      if (idle !== undefined) return idle;
    }
    return undefined;
  }

  #surplusFor(client: string): T[] {
    let largest = new Set<T>();
    for (const entries of this.#byClient.values()) if (entries.size > largest.size) largest = entries;
    return largest.size > (this.#byClient.get(client)?.size ?? 0) + 1 ? [...largest] : [];
  }
}
