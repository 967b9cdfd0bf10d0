/**
 * Clients that come while one leader hands over to the next: they wait here for the service that begins in a moment.
 * Sent away, they would find the other servers in the same state, back off, and be late when there is a leader.
 */
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ClientConnection } from "./client-connection.ts";
import { Reason } from "./reading.ts";

/** Nobody waits longer for the next leader, which mostly needs a tenth of it. */
const PATIENCE_MS = 1000;

export class Newcomers {
  readonly #clock: Clock;
  /** Takes up what a connection has sent, in a later turn. */
  readonly #attend: (connection: ClientConnection) => void;
  readonly #waiting = new Set<ClientConnection>();
  #timer: Timer | null = null;

  constructor(clock: Clock, attend: (connection: ClientConnection) => void) {
    this.#clock = clock;
    this.#attend = attend;
  }

  /** Whoever comes from now on waits. */
  expect(): void {
    this.#timer ??= this.#clock.setTimer(PATIENCE_MS, () => this.release(), { background: true });
  }

  /** Whether the connection is to wait. What it sends meanwhile stays in its socket. */
  keep(connection: ClientConnection): boolean {
    if (this.#timer === null) return false;
    connection.intake.reading.stop(Reason.turn);
    this.#waiting.add(connection);
    return true;
  }

  /** Nobody waits any longer: there is a service, or none will come soon. */
  release(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const connection of this.#waiting) if (connection.state === "new") this.#attend(connection);
    this.#waiting.clear();
  }
}
