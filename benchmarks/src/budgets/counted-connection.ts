import type { Clock } from "@vivarium/core/runtime";
import { FakeConnection } from "@vivarium/test-support";
import type { Counts } from "./counts.ts";

const ERR_OFFSET = 16;

/**
 * A fake client connection, as seen by the server. The benchmark feeds it request bytes and counts the packets that the
 * server writes, so that only the server is measured. It never applies backpressure.
 */
export class CountedConnection extends FakeConnection {
  /** Number of packets received: the ConnectResponse, replies and watch events. */
  packets = 0;
  /** The error that invalidates the measurement, if one occurred. */
  problem: string | null = null;
  readonly #clock: Clock;
  readonly #counts: Counts;
  readonly #queuedChunks: Uint8Array[] = [];

  constructor({ port, clock, counts }: { port: number; clock: Clock; counts: Counts }) {
    super({ remotePort: port });
    this.#clock = clock;
    this.#counts = counts;
  }

  override write(bytes: Uint8Array): boolean {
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
    if (this.isPaused) this.#queuedChunks.push(chunk);
    else this.onData(chunk);
  }

  override resume(): void {
    if (!this.isPaused) return;
    super.resume();
    if (this.#queuedChunks.length > 0) this.#clock.defer(() => this.#deliver());
  }

  #deliver(): void {
    for (const chunk of this.#queuedChunks.splice(0)) this.feed(chunk);
  }

  override end(): void {
    this.problem = "the server closed the connection";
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
