/**
 * When what a connection has proven ends: a token is good for an hour, its connection may live for months. An identity that
 * is proven anew lasts on; otherwise the connection is closed, and its client comes back with its session and proves who it is.
 */
import type { Id } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { Proof } from "../tree/index.ts";

/** The clock on the wall may be set meanwhile, and timers have a longest time. */
const LONGEST_WAIT_MS = 60 * 60 * 1000;

interface Ends {
  /** By identity. */
  readonly untilMs: Map<string, number>;
  timer: Timer | null;
}

export interface ProofEndsOptions<Connection extends object> {
  readonly clock: Clock;
  /** An identity of this connection is no longer proven. */
  over(connection: Connection): void;
}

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

  /** The connection is over. */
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
