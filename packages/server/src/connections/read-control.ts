import type { Connection } from "@vivarium/core/runtime";

/** The reasons for pausing a socket, as bit flags. */
export const PauseReason = {
  handshake: 1,
  limits: 2,
  turn: 4,
  auth: 8,
  rate: 16,
  weight: 32,
  shed: 64,
  barrier: 128,
  stopping: 256,
} as const;
export type PauseReason = (typeof PauseReason)[keyof typeof PauseReason];
const BLOCKS_BUFFERED_REQUESTS =
  PauseReason.limits |
  PauseReason.auth |
  PauseReason.rate |
  PauseReason.weight |
  PauseReason.shed |
  PauseReason.barrier |
  PauseReason.stopping;
const WAITS_FOR_CAPACITY = PauseReason.limits | PauseReason.weight | PauseReason.barrier | PauseReason.stopping;

/**
 * Applies backpressure to a client's socket. The socket is paused while at least one reason is set. Each reason is set
 * and cleared by one owner, independently of the others.
 *
 *   reason      owner                     paused until
 *   handshake   ZooKeeperServer.connect   the session is established
 *   limits      Admission           the output is sent, or fewer requests are in flight
 *   turn        DeferredQueue             an event-loop turn has processed the buffered input
 *   auth        ClientAuthenticator       an auth packet has been verified
 *   rate        TrafficMonitor            the rate limit allows another request
 *   weight      RequestDispatcher         the limits admit the next request, large write or login
 *   barrier     RequestDispatcher         a large transaction is prepared or applied
 *   shed        ClientConnection          never resumed: the memory budget has dropped the connection
 *   stopping    ClientListener            never resumed: the server is shutting down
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
  get isHeldBack(): boolean {
    return (this.#reasons & BLOCKS_BUFFERED_REQUESTS) !== 0;
  }

  get waitsForCapacity(): boolean {
    return (this.#reasons & WAITS_FOR_CAPACITY) !== 0;
  }

  /**
   * Whether the socket is paused because the server is busy or limits the client. Authentication is excluded, because
   * the session timeout is the only deadline for a provider that never responds.
   */
  get isThrottled(): boolean {
    return (this.#reasons & ~PauseReason.auth) !== 0;
  }

  /** Clears a reason. The caller processes buffered input first, then calls `resumeIfClear`. */
  clear(reason: PauseReason): void {
    this.#reasons &= ~reason;
  }

  /** Resumes the socket unless a reason is still set. */
  resumeIfClear(): void {
    if (this.#reasons === 0) this.#socket.resume();
  }

  /** Resumes the socket of a closed connection in order to receive the client's FIN. */
  awaitEnd(): void {
    this.#socket.resume();
  }
}
