import type { MemoryAccount, MemoryAccounts } from "@vivarium/core/runtime";

/** The buffers of one HTTP request and its response. */
export interface BufferLease {
  /** Reserves more bytes. Returns false if the pool has no space or the lease has ended. */
  grow(bytes: number): boolean;
  release(bytes: number): void;
  close(): void;
}

interface Holder {
  readonly account: MemoryAccount;
  readonly abort: () => void;
  bytes: number;
}

interface Client {
  readonly holders: Set<Holder>;
  bytes: number;
}

/** A request that holds at most this much is never rejected, so large requests cannot block small ones. */
const SMALL_BYTES = 16 << 10;

/**
 * Limits the request and response buffers of a gateway (`maxBufferedBytes`), and charges them to the memory
 * budget. When the pool is full, it aborts the largest request of the client that holds the most memory. If that client
 * is the one allocating, the allocation fails.
 */
export class HttpBufferPool {
  readonly #budget: MemoryAccounts;
  readonly #clients = new Map<string, Client>();
  #freeBytes: number;

  constructor(limitBytes: number, budget: MemoryAccounts) {
    this.#freeBytes = limitBytes;
    this.#budget = budget;
  }

  /**
   * Starts tracking the buffers of one request.
   * @param abort closes the connection; called when this pool or the memory budget reclaims the memory
   */
  lease(owner: string, abort: () => void): BufferLease {
    const client = this.#clients.get(owner) ?? { holders: new Set(), bytes: 0 };
    const close = () => {
      if (!client.holders.delete(holder)) return;
      this.#count(client, holder, -holder.bytes);
      holder.account.close();
      if (client.holders.size === 0) this.#clients.delete(owner);
    };
    const shed = () => {
      close();
      abort();
    };
    const holder: Holder = { account: this.#budget.open({ kind: "gateway", owner, shed }), abort: shed, bytes: 0 };
    client.holders.add(holder);
    this.#clients.set(owner, client);
    const change = (bytes: number) => {
      if (!client.holders.has(holder)) return false;
      if (bytes > 0 && holder.bytes + bytes > SMALL_BYTES && !this.#makeSpace(client, bytes)) return false;
      this.#count(client, holder, bytes);
      return holder.account.set(holder.bytes);
    };
    return { grow: change, release: (bytes) => void change(-bytes), close };
  }

  #count(client: Client, holder: Holder, bytes: number): void {
    holder.bytes += bytes;
    client.bytes += bytes;
    this.#freeBytes -= bytes;
  }

  #makeSpace(requester: Client, bytes: number): boolean {
    while (bytes > this.#freeBytes) {
      const client = largest(this.#clients.values());
      if (client === undefined || client.bytes <= requester.bytes + bytes) return false;
      largest(client.holders)?.abort();
    }
    return true;
  }
}

function largest<T extends { readonly bytes: number }>(items: Iterable<T>): T | undefined {
  let largestItem: T | undefined;
  for (const item of items) if (largestItem === undefined || item.bytes > largestItem.bytes) largestItem = item;
  return largestItem;
}
