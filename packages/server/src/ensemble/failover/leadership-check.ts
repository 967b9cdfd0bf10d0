import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import type { WriteGate } from "../../requests/index.ts";
import { SILENT_HEARTBEATS } from "./silence.ts";

/** The gap between two heartbeats, in intervals, after which the followers may have left. It allows for late heartbeats. */
const PAUSE_HEARTBEATS = SILENT_HEARTBEATS - 2;
/** A pause during a round starts another one, up to this many. A leader that keeps pausing must still commit. */
const MAX_ROUNDS = 2;

export interface LeadershipCheckOptions {
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly heartbeatMs: number;
  /** Starts a PING round. `onConfirmed` must be called with the same ID once a quorum has answered it. */
  confirm(id: number): void;
}

/**
 * Makes a leader that has paused propose nothing until a quorum confirms that it still leads. If it has been replaced,
 * a transaction in its log would need a TRUNC, which closes all its connections. See docs/internals/fast-failover.md.
 */
export class LeadershipCheck implements WriteGate {
  readonly #options: LeadershipCheckOptions;
  readonly #waiting = new Set<() => void>();
  /** When the last heartbeat was sent or pause was found; Infinity while the followers have no short timeout. */
  #runningMs = Number.POSITIVE_INFINITY;
  /** The number of PING rounds since the leader was last confirmed. */
  #rounds = 0;

  constructor(options: LeadershipCheckOptions) {
    this.#options = options;
  }

  /** Call this whenever the leader sends its heartbeats. */
  onHeartbeat(hasShortTimeouts: boolean): void {
    this.#detectPause();
    this.#runningMs = hasShortTimeouts ? this.#options.clock.monotonicMs() : Number.POSITIVE_INFINITY;
  }

  isOpen(): boolean {
    // After a pause, input can be handled before the overdue heartbeat.
    this.#detectPause();
    return this.#rounds === 0;
  }

  whenOpen(action: () => void): void {
    if (this.isOpen()) action();
    else this.#waiting.add(action);
  }

  onConfirmed(id: number): void {
    // The answers may have waited in the sockets during another pause.
    this.#detectPause();
    if (id < this.#rounds) return;
    this.#rounds = 0;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const action of waiting) action();
  }

  #detectPause(): void {
    const { clock, log, heartbeatMs, confirm } = this.#options;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#runningMs;
    if (gapMs < PAUSE_HEARTBEATS * heartbeatMs) return;
    this.#runningMs = nowMs;
    if (this.#rounds === MAX_ROUNDS) return;
    log.info("this server has paused, so writes wait until a quorum confirms that it still leads", {
      sinceHeartbeatMs: Math.round(gapMs),
    });
    const id = ++this.#rounds;
    // Deferred, because it can end the term, and the caller may be in the middle of a request.
    clock.defer(() => confirm(id));
  }
}
