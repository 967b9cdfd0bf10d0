import type { Id } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { Proof } from "../tree/index.ts";

/** Expiry is rechecked at this interval, because the wall clock can change and timers have a maximum delay. */
const LONGEST_WAIT_MS = 60 * 60 * 1000;

interface Ends {
  /** The expiry time of each identity. */
  readonly untilMs: Map<string, number>;
  timer: Timer | null;
}

export interface ProofEndsOptions<Connection extends object> {
  readonly clock: Clock;
  /** Called when one of the connection's identities expires. */
  over(connection: Connection): void;
}

/**
 * Tracks when the credentials of each connection expire. A token may be valid for an hour, while its connection lasts
 * for months. Authenticating again extends an identity. Otherwise the connection is closed, and the client reconnects
 * to its session and authenticates again.
 */
export class ProofEnds<Connection extends object> {
  readonly #options: ProofEndsOptions<Connection>;
  readonly #connections = new Map<Connection, Ends>();

  constructor(options: ProofEndsOptions<Connection>) {
    this.#options = options;
  }

  proven(connection: Connection, { ids, untilMs }: Proof): void {
    if (untilMs === undefined) return;
    let ends = this.#connections.get(connection);
    if (ends === undefined) {
      ends = { untilMs: new Map(), timer: null };
      this.#connections.set(connection, ends);
    }
    for (const id of ids) ends.untilMs.set(nameOf(id), Math.max(untilMs, ends.untilMs.get(nameOf(id)) ?? 0));
    this.#wait(connection, ends);
  }

  /** Stops tracking a closed connection. */
  forget(connection: Connection): void {
    this.#connections.get(connection)?.timer?.cancel();
    this.#connections.delete(connection);
  }

  #wait(connection: Connection, ends: Ends): void {
    const { clock, over } = this.#options;
    ends.timer?.cancel();
    const leftMs = Math.min(...ends.untilMs.values()) - clock.wallMs();
    if (leftMs <= 0) return over(connection);
    const waitMs = Math.min(leftMs, LONGEST_WAIT_MS);
    ends.timer = clock.setTimer(waitMs, () => this.#wait(connection, ends), { background: true });
  }
}

function nameOf({ scheme, id }: Id): string {
  return `${scheme}:${id}`;
}
