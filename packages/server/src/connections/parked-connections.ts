import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ClientConnection } from "./client-connection.ts";
import { PauseReason } from "./read-control.ts";

/** The longest wait for a successor that the leader has appointed, which usually takes a tenth of this. */
export const SUCCESSOR_PARK_MS = 1000;
/** A parked connection is read up to this much input, so that the server notices if its client gives up. */
const READ_AHEAD_BYTES = 4 << 10;

/**
 * Parks connections that arrive during a change of the leader: they stay open but get no answer until this server
 * serves clients again. If they were refused, their clients would find the other servers in the same state, and then
 * back off or wait at a leader that hangs.
 */
export class ParkedConnections {
  readonly #clock: Clock;
  /** Schedules the connection's input for a later turn. */
  readonly #unpause: (connection: ClientConnection) => void;
  readonly #waiting = new Set<ClientConnection>();
  #timer: Timer | null = null;

  constructor(clock: Clock, unpause: (connection: ClientConnection) => void) {
    this.#clock = clock;
    this.#unpause = unpause;
  }

  /** Starts parking new connections, or restarts the wait. */
  startParking(forMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(forMs, () => this.release(), { background: true });
  }

  /** Parks the connection if parking is active, and returns whether it did. */
  tryPark(connection: ClientConnection): boolean {
    if (this.#timer === null) return false;
    const { frames, readControl } = connection.receiveBuffer;
    if (frames.pending >= READ_AHEAD_BYTES) readControl.pause(PauseReason.input);
    this.#waiting.add(connection);
    return true;
  }

  has(connection: ClientConnection): boolean {
    return this.#waiting.has(connection);
  }

  forget(connection: ClientConnection): void {
    this.#waiting.delete(connection);
  }

  /** Releases all parked connections, because the next term has started or the wait has timed out. */
  release(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const connection of this.#waiting) {
      // A client that has given up may have resumed its session elsewhere. Its ConnectRequest would take the session back.
      if (!connection.receiveBuffer.hasEnded) this.#unpause(connection);
    }
    this.#waiting.clear();
  }
}
