import { clientKeyOf } from "./http-client-key.ts";

/**
 * The connections that wait for a handshake slot. The addresses take turns, and the newest connection of an address goes
 * first: the client of an older one is more likely to give up before its handshake is complete.
 */
export class WaitingConnections<Entry extends { readonly address: string }> {
  /** The entries of each client, oldest first, with the client that is served next first. No list is empty. */
  readonly #byClient = new Map<string, Entry[]>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(entry: Entry): void {
    this.#byClient.getOrInsertComputed(clientKeyOf(entry.address), () => []).push(entry);
    this.#size++;
  }

  /** Removes an entry if it is waiting. */
  delete(entry: Entry): void {
    const client = clientKeyOf(entry.address);
    const entries = this.#byClient.get(client) ?? [];
    const index = entries.indexOf(entry);
    if (index === -1) return;
    entries.splice(index, 1);
    this.#size--;
    if (entries.length === 0) this.#byClient.delete(client);
  }

  /** Removes and returns the newest entry of the next eligible client, and moves that client to the back. */
  takeNext(isEligible: (address: string) => boolean): Entry | undefined {
    for (const [client, entries] of this.#byClient) {
      if (!isEligible(client)) continue;
      this.#byClient.delete(client);
      if (entries.length > 1) this.#byClient.set(client, entries);
      this.#size--;
      return entries.pop();
    }
    return undefined;
  }

  oldestOfLargestClient(): Entry | undefined {
    let largest: readonly Entry[] = [];
    for (const entries of this.#byClient.values()) if (entries.length > largest.length) largest = entries;
    return largest[0];
  }
}
