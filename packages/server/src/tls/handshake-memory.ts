/** An ordinary ClientHello has less than this. So much of each handshake is bounded only by the limit on their number. */
const FREE_BYTES = 3 << 10;

export interface UnfinishedHandshake {
  /** The key of the remote address. */
  readonly address: string;
  /** Closes the connection. */
  evict(): void;
}

/**
 * Limits what OpenSSL keeps for the unfinished handshakes of a port. A decoded ClientHello or certificate chain can take 60
 * times its size. A client sends the rest of its handshake together with its chain, so it is counted here only briefly.
 */
export class HandshakeMemory {
  readonly #limitBytes: number;
  /** The counted bytes of each handshake, oldest first. */
  readonly #sizes = new Map<UnfinishedHandshake, number>();
  #totalBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** Records how much of a handshake OpenSSL has decoded. Above the limit, evicts from the addresses that have the most. */
  set(handshake: UnfinishedHandshake, decodedBytes: number): void {
    this.delete(handshake);
    if (decodedBytes <= FREE_BYTES) return;
    this.#sizes.set(handshake, decodedBytes - FREE_BYTES);
    this.#totalBytes += decodedBytes - FREE_BYTES;
    while (this.#totalBytes > this.#limitBytes) {
      const victim = this.#oldestOfLargestAddress() ?? handshake;
      this.delete(victim);
      victim.evict();
    }
  }

  delete(handshake: UnfinishedHandshake): void {
    this.#totalBytes -= this.#sizes.get(handshake) ?? 0;
    this.#sizes.delete(handshake);
  }

  #oldestOfLargestAddress(): UnfinishedHandshake | undefined {
    const totals = new Map<string, number>();
    for (const [{ address }, bytes] of this.#sizes) totals.set(address, (totals.get(address) ?? 0) + bytes);
    const mostBytes = Math.max(...totals.values());
    return [...this.#sizes.keys()].find(({ address }) => totals.get(address) === mostBytes);
  }
}
