/**
 * Confines the exceptions of a handshake to its connection. A handshake touches no replicated state, so the server can
 * continue after one has thrown. What counts is where the exception is thrown, not its class.
 *
 *   Connection ─► try { the handshake's callbacks } ─► onReady, leftover bytes, the owner's onClose
 */
import { InvariantError, invariant, toError } from "../base/index.ts";
import type { Clock } from "./clock.ts";
import { ConnectionWrapper } from "./connection-wrapper.ts";
import { handOver } from "./handshake.ts";
import type { LogThrottle } from "./log/index.ts";
import type { Connection } from "./network.ts";

/** The number of exceptions that handshakes have thrown in this process. Each one is a bug. */
export const handshakeExceptions = { count: 0 };

/** The log message for an exception in a handshake. */
export const HANDSHAKE_EXCEPTION_MESSAGE =
  "closed a connection after an internal error in its handshake; please report it";

/** Counts and logs an exception in the handshake with `peer`. @throws the exception if it is a failed invariant */
export function reportHandshakeException(log: LogThrottle, peer: string | undefined, thrown: unknown): void {
  if (thrown instanceof InvariantError) throw thrown;
  handshakeExceptions.count++;
  log.error(HANDSHAKE_EXCEPTION_MESSAGE, { peer, error: toError(thrown) });
}

export interface ConfinedHandshakeOptions {
  readonly clock: Pick<Clock, "defer">;
  /** Starts the handshake, which must use only the connection that it is given here. */
  start(connection: Connection, onReady: () => void): void;
  /** Called when the handshake is complete, unless the connection is closed. Its exceptions are not confined. */
  onReady(): void;
  /** Receives each confined exception, before the connection is closed. A failed invariant is never confined. */
  onException(error: Error): void;
}

/** Runs a handshake on `connection`. Set its `onClose` first, which is called if the handshake does not complete. */
export function runConfinedHandshake(connection: Connection, options: ConfinedHandshakeOptions): void {
  new ConfinedConnection(connection, options).start();
}

/** Runs a step of a handshake that a timer or a queue has called, and confines its exceptions. */
export function continueHandshake(connection: Connection, step: () => void): void {
  if (connection instanceof ConfinedConnection) connection.run(step);
  else step();
}

/** Runs a step of a handshake once `promise` has resolved. A rejection counts as an exception of the handshake. */
export function continueHandshakeAfter<T>(connection: Connection, promise: Promise<T>, step: (value: T) => void): void {
  if (connection instanceof ConfinedConnection) connection.runAfter(promise, step);
  else void promise.then(step);
}

const NO_BYTES = new Uint8Array(0);

/** The connection as its handshake sees it. */
class ConfinedConnection extends ConnectionWrapper {
  readonly #connection: Connection;
  readonly #options: ConfinedHandshakeOptions;
  readonly #ownerCallbacks: Pick<Connection, "onConnect" | "onData" | "onEnd" | "onClose">;
  /** "ready" lasts from the handshake's call of `onReady` until the step that made that call has returned. */
  #state: "running" | "ready" | "finished" = "running";
  #isInStep = false;
  #leftoverBytes: Uint8Array = NO_BYTES;
  #hasEnded = false;

  constructor(connection: Connection, options: ConfinedHandshakeOptions) {
    super(connection);
    const { onConnect, onData, onEnd, onClose } = connection;
    this.#connection = connection;
    this.#options = options;
    this.#ownerCallbacks = { onConnect, onData, onEnd, onClose };
    connection.onConnect = () => this.run(() => this.onConnect());
    connection.onData = (chunk) => this.run(() => this.onData(chunk));
    connection.onEnd = () => this.run(() => this.onEnd());
    connection.onClose = (error) => {
      this.#state = "finished";
      this.#confine(() => this.onClose(error));
      onClose(error);
    };
  }

  start(): void {
    this.run(() => this.#options.start(this, () => this.#onReady()));
  }

  run(step: () => void): void {
    if (this.#state === "finished") return;
    if (this.#isInStep) return step();
    this.#isInStep = true;
    this.#confine(step);
    this.#isInStep = false;
    if (this.#state === "ready") this.#complete();
  }

  runAfter<T>(promise: Promise<T>, step: (value: T) => void): void {
    // The clock's owner handles the exceptions that are not confined. In a promise, no caller would.
    const { clock } = this.#options;
    promise.then(
      (value) => clock.defer(() => this.run(() => step(value))),
      (thrown: unknown) => clock.defer(() => this.#fail(thrown)),
    );
  }

  #confine(step: () => void): void {
    try {
      step();
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  #fail(thrown: unknown): void {
    if (thrown instanceof InvariantError) throw thrown;
    this.#state = "finished";
    this.#options.onException(toError(thrown));
    this.destroy(new Error("an internal error in the handshake"));
  }

  /** Stands in for the owner, and keeps the leftover for it. */
  #onReady(): void {
    if (this.#state === "finished") return;
    invariant(this.#state === "running", "a handshake completes only once");
    this.#state = "ready";
    this.onData = (chunk) => {
      invariant(this.#leftoverBytes.length === 0, "a handshake hands over its leftover bytes in one piece");
      this.#leftoverBytes = chunk;
    };
    this.onEnd = () => {
      this.#hasEnded = true;
    };
    invariant(this.#isInStep, "a handshake that waits for a timer or a promise must use continueHandshake");
  }

  #complete(): void {
    this.#state = "finished";
    if (this.isClosed) return;
    const leftover = { bytes: this.#leftoverBytes, hasEnded: this.#hasEnded };
    Object.assign(this.#connection, this.#ownerCallbacks);
    handOver(this.#connection, () => this.#options.onReady(), leftover);
  }
}
