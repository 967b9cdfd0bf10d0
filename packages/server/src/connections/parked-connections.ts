import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ClientConnection } from "./client-connection.ts";
import { PauseReason } from "./read-control.ts";

/** The longest wait for the next leader. A transfer usually takes a tenth of this. */
const MAX_PARK_MS = 1000;

/**
 * Parks connections that arrive during a leadership transfer: they stay open but are not read until this server serves
 * clients again. If they were refused, their clients would find the other servers in the same state, back off, and
 * reconnect late.
 */
export class ParkedConnections {
  readonly #clock: Clock;
  /** Schedules the connection's input for a later turn. */
  readonly #resume: (connection: ClientConnection) => void;
  readonly #waiting = new Set<ClientConnection>();
  #timer: Timer | null = null;

  constructor(clock: Clock, resume: (connection: ClientConnection) => void) {
    this.#clock = clock;
    this.#resume = resume;
  }

  /** Starts parking new connections, or restarts the wait. */
  startParking(): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(MAX_PARK_MS, () => this.release(), { background: true });
  }

  /** Parks the connection if parking is active, and returns whether it did. Further input stays in the socket. */
  tryPark(connection: ClientConnection): boolean {
    if (this.#timer === null) return false;
    connection.receiveBuffer.readControl.pause(PauseReason.input);
    this.#waiting.add(connection);
    return true;
  }

  has(connection: ClientConnection): boolean {
    return this.#waiting.has(connection);
  }

  /** Releases all parked connections, because the next term has started or the wait has timed out. */
  release(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const connection of this.#waiting) if (connection.state === "new") this.#resume(connection);
    this.#waiting.clear();
  }
}
