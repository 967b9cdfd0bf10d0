/**
 * Read-only mode: a member that has looked for a leader for a while serves those of its clients that are content to read
 * what it knew last. As soon as there is a leader they are let go, and come back to a server with a quorum.
 * @see QuorumPeer, readonlymode.enabled
 *
 *   began ─(2 s, or a tick if that is longer)─► serving ─► over
 */
import type { Clock, Timer } from "@vivarium/core/runtime";
import { type ClientListener, SessionExpiry, type ZooKeeperServer } from "../service/index.ts";

/** An election mostly takes less, and then nobody should have to come back twice. */
const MIN_GRACE_MS = 2000;

export interface ReadOnlyServiceOptions {
  readonly clock: Clock;
  readonly tickTimeMs: number;
  readonly listener: ClientListener;
  newServer(): ZooKeeperServer;
  /** Clients may come. */
  onServing(): void;
}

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

  /** Null until it serves. */
  get server(): ZooKeeperServer | null {
    return this.#server;
  }

  #serve(): void {
    this.#server = this.#options.newServer();
    this.#expiry = new SessionExpiry(this.#server);
    this.#expiry.start();
    this.#options.listener.service = this.#server;
    this.#options.onServing();
  }

  end(): void {
    this.#timer.cancel();
    this.#expiry?.stop();
    if (this.#server !== null) this.#options.listener.endService("there is a leader again");
    this.#server = null;
  }
}
