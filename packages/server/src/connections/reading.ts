/**
 * Whether a client's socket is read: it is while there is no reason against it. Each reason is given and lifted by its
 * own owner, who need not know of the others; what a client sends meanwhile waits in its socket (back-pressure).
 *
 *   handshake   ZooKeeperServer.connect   until its session is there
 *   limits      RequestThrottle           until its output has left, or fewer requests are under way
 *   turn        LateQueue                 until a turn of the event loop has had time for what it has sent
 *   proof       Identification            until it is known whether an auth packet proves what it says
 *   rate        TrafficWatch              until its rate allows for another request
 *   weight      RequestDispatcher         until the limits admit its next request, large write or login
 *   shed        ClientConnection          for good: the memory budget has dropped the connection
 *
 * A closed connection is read whatever the reasons, for its client's end comes after all else that was sent.
 */
import type { Connection } from "@vivarium/core/runtime";

/** Bits, so that a set of them is a number. */
export const Reason = { handshake: 1, limits: 2, turn: 4, proof: 8, rate: 16, weight: 32, shed: 64 } as const;
export type Reason = (typeof Reason)[keyof typeof Reason];
const HOLDS_BACK = Reason.limits | Reason.proof | Reason.rate | Reason.weight | Reason.shed;

export class Reading {
  readonly #socket: Connection;
  #reasons = 0;

  constructor(socket: Connection) {
    this.#socket = socket;
  }

  stop(reason: Reason): void {
    this.#reasons |= reason;
    this.#socket.pause();
  }

  isStoppedBy(reason: Reason): boolean {
    return (this.#reasons & reason) !== 0;
  }

  /** Whether requests that have already arrived wait too. */
  get isHeldBack(): boolean {
    return (this.#reasons & HOLDS_BACK) !== 0;
  }

  get waitsForRoom(): boolean {
    return (this.#reasons & (Reason.limits | Reason.weight)) !== 0;
  }

  /**
   * Whether the socket is not read because the server is busy or limits the client. Authentication is left out: the
   * session timeout is the only deadline for a provider that never answers.
   */
  get isThrottled(): boolean {
    return (this.#reasons & ~Reason.proof) !== 0;
  }

  /** The reason has gone. What has already arrived is done first; then comes `goOn`. */
  lift(reason: Reason): void {
    this.#reasons &= ~reason;
  }

  /** Reads on, unless there is still a reason to wait. */
  goOn(): void {
    if (this.#reasons === 0) this.#socket.resume();
  }

  /** The connection is closed: only its client's end is still of interest. */
  awaitEnd(): void {
    this.#socket.resume();
  }
}
