import { clientKeyOf } from "./http-client-key.ts";

/**
 * The time after which a connection that has sent no request counts as idle. A real client sends its first request
 * sooner, even over a long-distance link.
 */
export const IDLE_CONNECTION_MS = 1000;

/** Which entries of a full {@link FairPool} may be evicted. The selectors get one client's entries, oldest first. */
export interface EvictionPolicy<Entry> {
  /** Whether an entry is unused, so that any client's new entry may replace it. Default: no entry is. */
  isIdle?(entry: Entry): boolean;
  /** Selects the entry to evict from a client that holds more than an equal share. Default: the newest. */
  surplus?(entries: readonly Entry[]): Entry | undefined;
  /** Selects an entry of the requesting client that the same client's new entry may replace. Default: none. */
  own?(entries: readonly Entry[]): Entry | undefined;
}

/**
 * The entries of a shared pool, such as connections, grouped by client address. It chooses which entry to evict when
 * the pool is full; the owner of the pool enforces the size.
 *
 * A client has no fixed quota, so many clients behind one address may use the entire pool while no other address needs
 * it. Under contention the addresses converge to equal shares. An IPv6 /64 network counts as one address.
 */
export class FairPool<Entry> {
  /** Each entry's client, in the order in which the entries were added. */
  readonly #clients = new Map<Entry, string>();
  readonly #byClient = new Map<string, Set<Entry>>();

  get size(): number {
    return this.#clients.size;
  }

  has(entry: Entry): boolean {
    return this.#clients.has(entry);
  }

  entries(): IterableIterator<Entry> {
    return this.#clients.keys();
  }

  /** Returns the entries of a client, oldest first. */
  entriesOf(address: string): Entry[] {
    return [...(this.#byClient.get(clientKeyOf(address)) ?? [])];
  }

  countOf(address: string): number {
    return this.#byClient.get(clientKeyOf(address))?.size ?? 0;
  }

  /**
   * Returns the entries of the client that has the most, oldest first.
   * @param matches Considers only the clients that have a matching entry. Default: all clients.
   */
  largestClient(matches?: (entry: Entry) => boolean): ReadonlySet<Entry> {
    let largest = new Set<Entry>();
    for (const entries of this.#byClient.values()) {
      if (entries.size <= largest.size) continue;
      if (matches === undefined || find(entries, matches) !== undefined) largest = entries;
    }
    return largest;
  }

  add(entry: Entry, address: string): void {
    this.delete(entry);
    const client = clientKeyOf(address);
    this.#clients.set(entry, client);
    this.#byClient.set(client, (this.#byClient.get(client) ?? new Set<Entry>()).add(entry));
  }

  /** Makes an entry the newest of its client. */
  touch(entry: Entry): void {
    const client = this.#clients.get(entry);
    const entries = client === undefined ? undefined : this.#byClient.get(client);
    if (entries?.delete(entry)) entries.add(entry);
  }

  delete(entry: Entry): void {
    const client = this.#clients.get(entry);
    if (client === undefined) return;
    this.#clients.delete(entry);
    const entries = this.#byClient.get(client);
    entries?.delete(entry);
    if (entries?.size === 0) this.#byClient.delete(client);
  }

  /**
   * Removes an entry to free a slot for a new one from `address`. The largest client is the one with the most entries.
   * In order of preference, this removes:
   *
   * 1. the oldest idle entry of the largest client that has one;
   * 2. a surplus entry of the largest client, if that client has at least two more entries than `address`;
   * 3. an entry of `address` itself.
   *
   * @returns the entry, which the caller must close; undefined if the new one has to be refused
   */
  evictFor(address: string, policy: EvictionPolicy<Entry>): Entry | undefined {
    const victim = this.#idle(policy) ?? this.#surplus(address, policy) ?? policy.own?.(this.entriesOf(address));
    if (victim !== undefined) this.delete(victim);
    return victim;
  }

  #idle({ isIdle }: EvictionPolicy<Entry>): Entry | undefined {
    return isIdle && find(this.largestClient(isIdle), isIdle);
  }

  #surplus(address: string, { surplus = newest }: EvictionPolicy<Entry>): Entry | undefined {
    const largest = this.largestClient();
    return largest.size > this.countOf(address) + 1 ? surplus([...largest]) : undefined;
  }
}

const newest = <Entry>(entries: readonly Entry[]): Entry | undefined => entries.at(-1);

/** Returns the first matching entry, without copying the entries. */
export function find<Entry>(entries: Iterable<Entry>, predicate: (entry: Entry) => boolean): Entry | undefined {
  for (const entry of entries) if (predicate(entry)) return entry;
  return undefined;
}
