import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ClientListener } from "../connections/index.ts";
import type { ZooKeeperServer } from "../service/index.ts";
import { SessionExpiry } from "../sessions/index.ts";

/**
 * The minimum time without a leader before read-only mode starts. Most elections finish sooner, so clients do not have
 * to reconnect twice.
 */
const MIN_GRACE_MS = 2000;

export interface ReadOnlyServiceOptions {
  readonly clock: Clock;
  readonly tickTimeMs: number;
  readonly listener: ClientListener;
  newServer(): ZooKeeperServer;
  /** Called when read-only clients start being accepted. */
  onServing(): void;
}

/**
 * Read-only mode (`readonlymode.enabled`). A member that has had no leader for a grace period serves its last known
 * data to clients that allow read-only connections. When a leader is elected, it disconnects them so that they
 * reconnect to a server with a quorum.
 *
 *   created ─(2 s, or a tick if that is longer)─► serving ─► ended
 *
 * @see Apache's ReadOnlyZooKeeperServer
 */
export class ReadOnlyService {
  readonly #options: ReadOnlyServiceOptions;
  readonly #timer: Timer;
  #server: ZooKeeperServer | null = null;
  #expiry: SessionExpiry | null = null;

  constructor(options: ReadOnlyServiceOptions) {
    this.#options = options;
    const graceMs = Math.max(MIN_GRACE_MS, options.tickTimeMs);
    this.#timer = options.clock.setTimer(graceMs, () => this.#serve());
  }

  /** Null during the grace period. */
  get server(): ZooKeeperServer | null {
    return this.#server;
  }

  #serve(): void {
    // The tree may have uncommitted transactions, of which these clients must not learn.
    this.#options.listener.held.closeAll("read_only");
    this.#server = this.#options.newServer();
    this.#expiry = new SessionExpiry(this.#server);
    this.#expiry.start();
    this.#options.listener.service = this.#server;
    this.#options.onServing();
  }

  end(): void {
    this.#timer.cancel();
    this.#expiry?.stop();
    if (this.#server !== null) this.#options.listener.endService("read-only mode has ended");
    this.#server = null;
  }
}
