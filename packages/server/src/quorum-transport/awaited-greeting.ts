import { invariant } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import { type ElectionGreeting, readElectionGreeting } from "@vivarium/core/protocol";
import {
  type Clock,
  type Connection,
  handOver,
  type LogThrottle,
  reportHandshakeException,
  runConfinedHandshake,
  type Timer,
} from "@vivarium/core/runtime";
import { ByteQueue } from "./byte-queue.ts";

export interface AwaitedGreetingOptions {
  connection: Connection;
  clock: Clock;
  log: LogThrottle;
  timeoutMs: number;
  /** The callee must set the connection's callbacks, or close it. */
  onGreeting: (greeting: ElectionGreeting) => void;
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
  #greeting: ElectionGreeting | undefined;

  constructor(options: AwaitedGreetingOptions) {
    const { connection, clock, log, timeoutMs } = options;
    this.#options = options;
    this.sinceMs = clock.monotonicMs();
    this.#timer = clock.setTimer(timeoutMs, () => this.#fail(`no greeting was received within ${timeoutMs} ms`));
    connection.onClose = (error) =>
      this.#fail(error?.message ?? "the peer closed the connection before its greeting was complete");
    runConfinedHandshake(connection, {
      clock,
      start: (confined, onReady) => {
        confined.onData = (chunk) => this.#onData(confined, chunk, onReady);
      },
      onReady: () => this.#onReady(),
      onException: (error) => reportHandshakeException(log, connection.remoteAddress, error),
    });
  }

  /** Closes the connection without calling either callback. */
  cancel(): void {
    const { connection } = this.#options;
    this.#timer.cancel();
    connection.onData = connection.onClose = () => {};
    connection.destroy();
  }

  #onData(connection: Connection, chunk: Uint8Array, onReady: () => void): void {
    this.#hasReceivedData = true;
    this.#queue.append(chunk);
    const { reader } = this.#queue;
    try {
      this.#greeting = readElectionGreeting(reader);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return this.#fail(error.message);
    }
    if (this.#greeting !== undefined)
      handOver(connection, onReady, { bytes: reader.bytes.subarray(reader.offset, reader.end) });
  }

  #onReady(): void {
    invariant(this.#greeting !== undefined, "an election connection is ready only after its greeting");
    this.#timer.cancel();
    // The owner may refuse the connection without installing callbacks, which is not a failed greeting.
    this.#options.connection.onClose = () => {};
    this.#options.onGreeting(this.#greeting);
  }

  #fail(problem: string): void {
    this.cancel();
    this.#options.onFail(this.#hasReceivedData ? problem : null);
  }
}
