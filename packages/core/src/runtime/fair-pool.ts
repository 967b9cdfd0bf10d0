import { clientKeyOf } from "./http-client-key.ts";

/**
 * The time after which a connection that has sent no request counts as idle. A real client sends its first request
 * sooner, even over a long-distance link.
 */
export const IDLE_CONNECTION_MS = 1000;

/**
 * The entries of a shared pool, such as connections, grouped by client address. It chooses which entry to evict when
 * the pool is full; the owner of the pool enforces the size.
 *
 * A client has no fixed quota, so many clients behind one address may use the entire pool while no other address needs
 * it. Under contention the addresses converge to equal shares. An IPv6 /64 network counts as one address.
 */
export class FairPool<Entry> {
  /** Each entry's client, oldest entry first. */
  readonly #clients = new Map<Entry, string>();
  readonly #byClient = new Map<string, Set<Entry>>();

  get size(): number {
    return this.#clients.size;
  }

  entries(): IterableIterator<Entry> {
    return this.#clients.keys();
  }

  add(entry: Entry, address: string): void {
    this.delete(entry);
    const client = clientKeyOf(address);
    this.#clients.set(entry, client);
    this.#byClient.set(client, (this.#byClient.get(client) ?? new Set<Entry>()).add(entry));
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
   * 1. the oldest idle entry of the largest client;
   * 2. any idle entry;
   * 3. the newest entry of the largest client, if that client has at least two more entries than `address`.
   *
   * @returns the entry, which the caller must close; undefined if the new one has to be refused
   */
  evictFor(address: string, isIdle: (entry: Entry) => boolean): Entry | undefined {
    let largest = new Set<Entry>();
    for (const entries of this.#byClient.values()) if (entries.size > largest.size) largest = entries;
    const ownCount = this.#byClient.get(clientKeyOf(address))?.size ?? 0;
    const idle = find(largest, isIdle) ?? find(this.#clients.keys(), isIdle);
    const victim = idle ?? (largest.size > ownCount + 1 ? [...largest].at(-1) : undefined);
    if (victim !== undefined) this.delete(victim);
    return victim;
  }
}

function find<Entry>(entries: Iterable<Entry>, predicate: (entry: Entry) => boolean): Entry | undefined {
  for (const entry of entries) if (predicate(entry)) return entry;
  return undefined;
}
