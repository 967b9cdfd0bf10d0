import type { Id } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import { type AuthResult, PathMap } from "../tree/index.ts";

/**
 * The longest delay between two expiry checks. It is limited because the wall clock can change and timers have a
 * maximum delay.
 */
const MAX_TIMER_MS = 60 * 60 * 1000;

interface ConnectionExpiry {
  /** The expiry time of each identity. */
  readonly untilMs: PathMap<number>;
  timer: Timer | null;
}

export interface CredentialExpiryOptions<Connection extends object> {
  readonly clock: Clock;
  /** Called when one of the connection's identities expires. */
  onExpired(connection: Connection): void;
}

/**
 * Tracks when the credentials of each connection expire. A token may be valid for an hour, while its connection lasts
 * for months. Authenticating again extends an identity. Otherwise the connection is closed, and the client reconnects
 * to its session and authenticates again.
 */
export class CredentialExpiry<Connection extends object> {
  readonly #options: CredentialExpiryOptions<Connection>;
  readonly #connections = new Map<Connection, ConnectionExpiry>();

  constructor(options: CredentialExpiryOptions<Connection>) {
    this.#options = options;
  }

  track(connection: Connection, { ids, untilMs }: AuthResult): void {
    if (untilMs === undefined) return;
    const expiry = this.#connections.getOrInsertComputed(connection, () => ({ untilMs: new PathMap(), timer: null }));
    for (const id of ids) expiry.untilMs.set(nameOf(id), Math.max(untilMs, expiry.untilMs.get(nameOf(id)) ?? 0));
    this.#scheduleExpiry(connection, expiry);
  }

  /** Stops tracking a closed connection. */
  forget(connection: Connection): void {
    this.#connections.get(connection)?.timer?.cancel();
    this.#connections.delete(connection);
  }

  #scheduleExpiry(connection: Connection, expiry: ConnectionExpiry): void {
    const { clock, onExpired } = this.#options;
    expiry.timer?.cancel();
    const leftMs =
      [...expiry.untilMs].reduce((first, [, untilMs]) => Math.min(first, untilMs), Infinity) - clock.wallMs();
    if (leftMs <= 0) return onExpired(connection);
    const waitMs = Math.min(leftMs, MAX_TIMER_MS);
    expiry.timer = clock.setTimer(waitMs, () => this.#scheduleExpiry(connection, expiry), { background: true });
  }
}

function nameOf({ scheme, id }: Id): string {
  return `${scheme}:${id}`;
}
