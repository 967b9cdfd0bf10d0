import type { Clock, Connection } from "@vivarium/core/runtime";
import type { Counts } from "./counts.ts";

const ERR_OFFSET = 16;
const noop = (): void => {};

/**
 * A fake client connection, as seen by the server. The benchmark feeds it request bytes and counts the packets that the
 * server writes, so that only the server is measured. It never applies backpressure.
 */
export class FakeConnection implements Connection {
  readonly remoteAddress = "127.0.0.1";
  readonly remotePort: number;
  readonly localAddress = "127.0.0.1";
  readonly localPort = 2181;
  readonly bufferedBytes = 0;
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = noop;
  onClose: (error: Error | null) => void = noop;
  /** Number of packets received: the ConnectResponse, replies and watch events. */
  packets = 0;
  /** The error that invalidates the measurement, if one occurred. */
  problem: string | null = null;
  readonly #clock: Clock;
  readonly #counts: Counts;
  readonly #queuedChunks: Uint8Array[] = [];
  #paused = false;

  constructor({ port, clock, counts }: { port: number; clock: Clock; counts: Counts }) {
    this.remotePort = port;
    this.#clock = clock;
    this.#counts = counts;
  }

  write(bytes: Uint8Array): boolean {
    this.#counts.socketWrites++;
    this.#counts.socketBytes += bytes.length;
    let at = 0;
    while (at + 4 <= bytes.length) {
      // Check the reply's error code. The first packet is the ConnectResponse, which has none.
      if (this.packets > 0 && int(bytes, at + ERR_OFFSET) !== 0) this.problem = "the server rejected a request";
      at += 4 + int(bytes, at);
      this.packets++;
    }
    if (at !== bytes.length)
      this.problem = "a packet was split across several writes, which the fake connection does not support";
    return true;
  }

  /** Delivers bytes from the client, or queues them while the server has paused reading. */
  feed(chunk: Uint8Array): void {
    if (this.#paused) this.#queuedChunks.push(chunk);
    else this.onData(chunk);
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    if (this.#queuedChunks.length > 0) this.#clock.defer(() => this.#deliver());
  }

  #deliver(): void {
    for (const chunk of this.#queuedChunks.splice(0)) this.feed(chunk);
  }

  end(): void {
    this.problem = "the server closed the connection";
  }

  destroy(): void {
    this.end();
  }
}

function int(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number)
  );
}
