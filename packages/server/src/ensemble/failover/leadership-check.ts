import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import type { WriteGate } from "../../requests/index.ts";
import type { Leader } from "../../zab/index.ts";
import { SILENT_HEARTBEATS } from "./silence.ts";

/** The gap between two heartbeats, in intervals, after which the followers may have left. It allows for late heartbeats. */
const PAUSE_HEARTBEATS = SILENT_HEARTBEATS - 2;
/** The silence of a quorum after a PING, in intervals. With a PING per second, it is found before the followers leave. */
const SILENT_QUORUM_HEARTBEATS = 3;
/** A pause during a round starts another one, up to this many. A leader that keeps pausing must still commit. */
const MAX_ROUNDS = 2;

export interface LeadershipCheckOptions {
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly heartbeatMs: number;
  readonly leader: Pick<Leader, "isQuorumSilent">;
  /** Starts a PING round. `onConfirmed` must be called with the same ID once a quorum has answered it. */
  confirm(id: number): void;
}

/**
 * Makes a leader that has paused, or whose quorum is silent, propose nothing until a quorum confirms that it still leads.
 * If it has been replaced, a transaction in its log would need a TRUNC, which closes all its connections. See
 * docs/internals/fast-failover.md.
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
    const { clock, heartbeatMs, leader } = this.#options;
    this.#detectPause();
    const nowMs = clock.monotonicMs();
    this.#runningMs = hasShortTimeouts ? nowMs : Number.POSITIVE_INFINITY;
    if (hasShortTimeouts && this.#rounds === 0 && leader.isQuorumSilent(nowMs - SILENT_QUORUM_HEARTBEATS * heartbeatMs))
      this.#beginRound("too few followers respond");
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
    for (const action of this.#waiting) {
      this.#waiting.delete(action);
      action();
      // The action has found another pause.
      if (this.#rounds > 0) return;
    }
  }

  #detectPause(): void {
    const { clock, heartbeatMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#runningMs;
    if (gapMs < PAUSE_HEARTBEATS * heartbeatMs) return;
    this.#runningMs = nowMs;
    if (this.#rounds < MAX_ROUNDS) this.#beginRound(`this server has paused or was busy for ${Math.round(gapMs)} ms`);
  }

  #beginRound(reason: string): void {
    const { clock, log, confirm } = this.#options;
    log.info("writes wait until a quorum confirms that this server still leads", { reason });
    const id = ++this.#rounds;
    // Deferred, because it can end the term, and the caller may be in the middle of a request.
    clock.defer(() => confirm(id));
  }
}
