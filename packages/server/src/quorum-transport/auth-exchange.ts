import { ProtocolError, type Reader } from "@vivarium/core/jute";
import { type Connection, handOver } from "@vivarium/core/runtime";
import { SaslError } from "@vivarium/core/sasl";
import { ByteQueue } from "./byte-queue.ts";

/**
 * Base class for an authentication exchange on a peer connection. It takes over the connection's callbacks and buffers
 * its input. On success it restores the callbacks and delivers any bytes that arrived after the exchange.
 */
export abstract class AuthExchange {
  protected readonly connection: Connection;
  readonly #queue = new ByteQueue();
  readonly #onReady: () => void;
  readonly #previousCallbacks: Pick<Connection, "onEnd" | "onClose">;
  #isFinished = false;

  constructor(connection: Connection, onReady: () => void) {
    const { onEnd, onClose } = connection;
    this.connection = connection;
    this.#onReady = onReady;
    this.#previousCallbacks = { onEnd, onClose };
    connection.onData = (chunk) => this.#onData(chunk);
    connection.onEnd = () => this.ended();
    connection.onClose = (error) => {
      this.#end();
      this.#previousCallbacks.onClose(error);
    };
  }

  /**
   * Consumes one packet from `reader`.
   * @returns false if more bytes are needed
   * @throws SaslError, ProtocolError
   */
  protected abstract take(reader: Reader): boolean;
  /** Called when the peer closes its side of the connection. */
  protected abstract ended(): void;
  /** Called once when the exchange ends, on success or failure. */
  protected abstract dispose(): void;

  /**
   * Ends the exchange and passes the connection to the protocol.
   * @param hasEnded whether the peer has closed its side already
   */
  protected complete({ hasEnded = false } = {}): void {
    if (this.#isFinished) return;
    const { connection } = this;
    const { bytes, offset, end } = this.#queue.reader;
    const rest = Uint8Array.prototype.slice.call(bytes, offset, end);
    this.#end();
    Object.assign(connection, this.#previousCallbacks);
    handOver(connection, this.#onReady, { bytes: rest, hasEnded });
  }

  /** The packet to send before closing the connection on failure, if any. */
  protected refusal(): Uint8Array | null {
    return null;
  }

  protected fail(error: Error): void {
    if (this.#isFinished) return;
    const refusalPacket = this.refusal();
    if (refusalPacket !== null) this.connection.write(refusalPacket);
    this.connection.destroy(error);
  }

  #onData(chunk: Uint8Array): void {
    this.#queue.append(chunk);
    this.processInput();
    this.#queue.keep();
  }

  /** Processes all buffered packets. */
  protected processInput(): void {
    try {
      while (!this.#isFinished && this.take(this.#queue.reader)) {}
    } catch (error) {
      if (!(error instanceof SaslError || error instanceof ProtocolError)) throw error;
      this.fail(error);
    }
  }

  #end(): void {
    if (!this.#isFinished) this.dispose();
    this.#isFinished = true;
  }
}
