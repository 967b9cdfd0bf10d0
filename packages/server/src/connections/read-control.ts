import type { Connection } from "@vivarium/core/runtime";

/** The reasons for pausing a socket, as bit flags. */
export const PauseReason = {
  input: 1,
  admission: 2,
  auth: 4,
  rate: 8,
  closing: 16,
  hold: 32,
} as const;
export type PauseReason = (typeof PauseReason)[keyof typeof PauseReason];

/**
 * Applies backpressure to a client's socket. The socket is paused while at least one reason is set. Each reason is set
 * and cleared by one owner, independently of the others.
 *
 *   reason      owner                 paused until
 *   input       ClientListener        the buffered input is processed: in a later turn, or once there is a session
 *   admission   Admission             the limits on requests in flight and unsent output admit the next request
 *   auth        ClientAuthenticator   an auth packet has been verified
 *   rate        RateLimits            the rate limit allows another request
 *   hold        ClientConnection      a later term continues the connection
 *   closing     (never cleared)       the server is shutting down, or the memory budget has dropped the connection
 *
 * The dispatcher also sets `admission` for a closing session, until the connection closes or a later term continues it.
 *
 * A closed connection is always read, because the client's FIN arrives after all its other data.
 */
export class ReadControl {
  readonly #socket: Connection;
  #reasons = 0;

  constructor(socket: Connection) {
    this.#socket = socket;
  }

  pause(reason: PauseReason): void {
    this.#reasons |= reason;
    this.#socket.pause();
  }

  isPausedBy(reason: PauseReason): boolean {
    return (this.#reasons & reason) !== 0;
  }

  /**
   * Whether the processing of requests that were already received is paused too, and not only reading from the socket.
   */
  get isProcessingPaused(): boolean {
    return (this.#reasons & ~PauseReason.input) !== 0;
  }

  get waitsForCapacity(): boolean {
    return (this.#reasons & (PauseReason.admission | PauseReason.hold | PauseReason.closing)) !== 0;
  }

  /**
   * Whether the socket is paused because the server is busy or limits the client. Authentication is excluded, because
   * the session timeout is the only deadline for a provider that never responds.
   */
  get isThrottled(): boolean {
    return (this.#reasons & ~PauseReason.auth) !== 0;
  }

  /** Clears a reason. The caller processes buffered input first, then calls `unpauseIfClear`. */
  clear(reason: PauseReason): void {
    this.#reasons &= ~reason;
  }

  /** Unpauses the socket unless a reason is still set. */
  unpauseIfClear(): void {
    if (this.#reasons === 0) this.#socket.resume();
  }

  /** Unpauses the socket of a closed connection in order to receive the client's FIN. */
  awaitEnd(): void {
    this.#socket.resume();
  }
}
