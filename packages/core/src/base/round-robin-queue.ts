/**
 * A queue that serves clients round-robin, and each client's items in the order in which they were added. A client with
 * many items therefore cannot starve the others. The owner of the queue limits its size.
 */
export class RoundRobinQueue<Item> {
  /** The items of each client, with the client that is served next first. No set is empty. */
  readonly #byClient = new Map<string, Set<Item>>();

  get isEmpty(): boolean {
    return this.#byClient.size === 0;
  }

  countOf(client: string): number {
    return this.#byClient.get(client)?.size ?? 0;
  }

  /** Adds an item. An item that is already waiting keeps its place. */
  add(client: string, item: Item): void {
    this.#byClient.set(client, (this.#byClient.get(client) ?? new Set<Item>()).add(item));
  }

  /** Removes an item, and returns whether it was waiting. */
  delete(client: string, item: Item): boolean {
    const items = this.#byClient.get(client);
    if (!items?.delete(item)) return false;
    if (items.size === 0) this.#byClient.delete(client);
    return true;
  }

  /**
   * Removes and returns the oldest item of the next client, and moves that client to the back.
   * @param isEligible Selects the clients that may be served now. The others keep their places. Default: all.
   */
  shift(isEligible?: (client: string) => boolean): Item | undefined {
    for (const [client, items] of this.#byClient) {
      if (isEligible?.(client) === false) continue;
      const item = items.values().next().value as Item;
      this.delete(client, item);
      this.moveToBack(client);
      return item;
    }
    return undefined;
  }

  /** Lets all other waiting clients go before this one. */
  moveToBack(client: string): void {
    const items = this.#byClient.get(client);
    if (items === undefined) return;
    this.#byClient.delete(client);
    this.#byClient.set(client, items);
  }
}
