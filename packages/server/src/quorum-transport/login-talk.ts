/**
 * One connection while one of its ends logs in to the other: its bytes as they come, and in the end the connection as it
 * was, with what has already arrived behind the login. Both sides of PeerLogin are made of this.
 */
import { ProtocolError, type Reader } from "@vivarium/core/jute";
import type { Connection } from "@vivarium/core/runtime";
import { SaslError } from "@vivarium/core/sasl";
import { ByteQueue } from "./byte-queue.ts";

export abstract class LoginTalk {
  protected readonly connection: Connection;
  readonly #queue = new ByteQueue();
  readonly #onReady: () => void;
  readonly #before: Pick<Connection, "onEnd" | "onClose">;
  #isOver = false;

  constructor(connection: Connection, onReady: () => void) {
    const { onEnd, onClose } = connection;
    this.connection = connection;
    this.#onReady = onReady;
    this.#before = { onEnd, onClose };
    connection.onData = (chunk) => this.#received(chunk);
    connection.onEnd = () => this.ended();
    connection.onClose = (error) => {
      this.#end();
      this.#before.onClose(error);
    };
  }

  /** Takes one packet from the window; false: more has to arrive. @throws SaslError, ProtocolError */
  protected abstract take(reader: Reader): boolean;
  /** The other end says no more. */
  protected abstract ended(): void;
  /** The talk is over, whatever came of it. */
  protected abstract dispose(): void;

  /** The protocol may speak. */
  protected handOver(): void {
    if (this.#isOver) return;
    const { connection } = this;
    const { bytes, offset, end } = this.#queue.reader;
    const rest = Uint8Array.prototype.slice.call(bytes, offset, end);
    this.#end();
    Object.assign(connection, this.#before);
    this.#onReady();
    if (rest.length > 0) connection.onData(rest);
  }

  /** What to say to the other end before the connection is closed. */
  protected refusal(): Uint8Array | null {
    return null;
  }

  protected fail(error: Error): void {
    if (this.#isOver) return;
    const last = this.refusal();
    if (last !== null) this.connection.write(last);
    this.connection.destroy(error);
  }

  #received(chunk: Uint8Array): void {
    this.#queue.append(chunk);
    this.readOn();
    this.#queue.keep();
  }

  /** Takes all packets that are there. */
  protected readOn(): void {
    try {
      while (!this.#isOver && this.take(this.#queue.reader)) {}
    } catch (error) {
      if (!(error instanceof SaslError || error instanceof ProtocolError)) throw error;
      this.fail(error);
    }
  }

  #end(): void {
    if (!this.#isOver) this.dispose();
    this.#isOver = true;
  }
}
