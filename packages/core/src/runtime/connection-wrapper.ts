import { invariant } from "../base/index.ts";
import { type Connection, type Security, type StartTls, startTls } from "./network.ts";

const noop = (): void => {};

/**
 * A connection that forwards its properties and methods to another one, but has callbacks of its own. The subclass
 * decides how the events of the wrapped connection reach them.
 */
export abstract class ConnectionWrapper implements Connection {
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = noop;
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get security(): Security | undefined {
    return this.#connection.security;
  }

  set security(security: Security | undefined) {
    this.#connection.security = security;
  }

  get onHandshakeState(): Connection["onHandshakeState"] {
    return this.#connection.onHandshakeState;
  }

  set onHandshakeState(callback: Connection["onHandshakeState"]) {
    this.#connection.onHandshakeState = callback;
  }

  get bypassesDns(): boolean {
    return this.#connection.bypassesDns === true;
  }

  set bypassesDns(bypassesDns: boolean) {
    this.#connection.bypassesDns = bypassesDns;
  }

  get isClosed(): boolean {
    return this.#connection.isClosed === true;
  }

  get isInProcess(): boolean {
    return this.#connection.isInProcess === true;
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  get remotePort(): number {
    return this.#connection.remotePort;
  }

  get localAddress(): string {
    return this.#connection.localAddress;
  }

  get localPort(): number {
    return this.#connection.localPort;
  }

  get bufferedBytes(): number {
    return this.#connection.bufferedBytes;
  }

  get heldBytes(): number {
    return this.#connection.heldBytes ?? 0;
  }

  get sentBytes(): number | undefined {
    return this.#connection.sentBytes;
  }

  get isOutputInTransit(): boolean {
    return this.#connection.isOutputInTransit === true;
  }

  write(bytes: Uint8Array): boolean {
    return this.#connection.write(bytes);
  }

  pause(): void {
    this.#connection.pause();
  }

  resume(): void {
    this.#connection.resume();
  }

  setKeepAlive(idleMs: number): void {
    this.#connection.setKeepAlive?.(idleMs);
  }

  startTls(start: StartTls): void {
    startTls(this.#connection, start);
  }

  startHandshake(name: string, slot?: Promise<void>): void {
    invariant(this.#connection.startHandshake !== undefined, "only an I/O thread's connection has named handshakes");
    this.#connection.startHandshake(name, slot);
  }

  end(): void {
    this.#connection.end();
  }

  destroy(reason?: Error): void {
    this.#connection.destroy(reason);
  }
}
