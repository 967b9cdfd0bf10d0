import type { Socket } from "node:net";

const EVICTED = "it did not finish its TLS handshake after its certificate chain, while many others were waiting";

/**
 * The handshakes that have sent their certificate chain, but have not finished. OpenSSL keeps a decoded chain meanwhile, in up
 * to 60 times its size. A client sends the rest of its handshake together with its chain, so only an attacker stays here.
 */
export class PendingChains {
  readonly #limitBytes: number;
  /** The size of each connection's chain, oldest first. */
  readonly #sizes = new Map<Socket, number>();
  #totalBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** Closes the oldest connections while the chains exceed the limit. */
  add(socket: Socket, chainBytes: number): void {
    this.#sizes.set(socket, chainBytes);
    this.#totalBytes += chainBytes;
    socket.once("close", () => this.delete(socket));
    for (const oldest of this.#sizes.keys()) {
      if (this.#totalBytes <= this.#limitBytes) return;
      this.delete(oldest);
      oldest.destroy(new Error(EVICTED));
    }
  }

  delete(socket: Socket): void {
    this.#totalBytes -= this.#sizes.get(socket) ?? 0;
    this.#sizes.delete(socket);
  }
}
