import { ProtocolError } from "@vivarium/core/jute";
import { type ElectionGreeting, readElectionGreeting } from "@vivarium/core/protocol";
import type { Clock, Connection, Timer } from "@vivarium/core/runtime";
import { ByteQueue } from "./byte-queue.ts";

export interface AwaitedGreetingOptions {
  connection: Connection;
  clock: Clock;
  timeoutMs: number;
  /** `rest` holds the bytes received after the greeting. The callee must set the connection's callbacks. */
  onGreeting: (greeting: ElectionGreeting, rest: Uint8Array) => void;
  /** Called after the connection is closed. `problem` is null if the peer sent nothing, as in a port probe. */
  onFail: (problem: string | null) => void;
}

/** Reads the greeting (Apache's InitialMessage) that identifies the peer on an accepted election connection. */
export class AwaitedGreeting {
  /** When the connection was accepted, in monotonic milliseconds. */
  readonly sinceMs: number;
  readonly #options: AwaitedGreetingOptions;
  readonly #queue = new ByteQueue();
  readonly #timer: Timer;
  #hasReceivedData = false;

  constructor(options: AwaitedGreetingOptions) {
    const { connection, clock, timeoutMs } = options;
    this.#options = options;
    this.sinceMs = clock.monotonicMs();
    this.#timer = clock.setTimer(timeoutMs, () => this.#fail(`no greeting was received within ${timeoutMs} ms`));
    connection.onData = (chunk) => this.#onData(chunk);
    connection.onClose = (error) =>
      this.#fail(error?.message ?? "the peer closed the connection before its greeting was complete");
  }

  /** Closes the connection without calling either callback. */
  cancel(): void {
    const { connection } = this.#options;
    this.#timer.cancel();
    connection.onData = connection.onClose = () => {};
    connection.destroy();
  }

  #onData(chunk: Uint8Array): void {
    this.#hasReceivedData = true;
    this.#queue.append(chunk);
    const { reader } = this.#queue;
    let greeting: ElectionGreeting | undefined;
    try {
      greeting = readElectionGreeting(reader);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return this.#fail(error.message);
    }
    if (greeting === undefined) return;
    this.#timer.cancel();
    this.#options.onGreeting(greeting, reader.bytes.subarray(reader.offset, reader.end));
  }

  #fail(problem: string): void {
    this.cancel();
    this.#options.onFail(this.#hasReceivedData ? problem : null);
  }
}
