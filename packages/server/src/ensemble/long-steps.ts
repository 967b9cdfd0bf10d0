import type { Notification } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";

/** The longest time between two heartbeats of a long step. The interval is an eighth of a tick if that is shorter. */
const MAX_INTERVAL_MS = 250;

export interface LongStepsOptions {
  readonly clock: Clock;
  readonly tickTimeMs: number;
  /** initLimit in milliseconds: how long this server waits for a peer that has announced a long step. */
  readonly initTimeoutMs: number;
  /** Sends a heartbeat on each quorum connection. */
  sendHeartbeat(): void;
  /** Sends an election notification to the server at the other end of each quorum connection. */
  notifyPeers(): void;
}

/**
 * Prevents a long synchronous step, such as a large transaction, from being taken for a failure of its server.
 *
 * The server sends heartbeats on its quorum connections from within the step, which Apache peers understand too. But
 * those may not leave before the step ends: Node.js completes a TLS write, or a write under backpressure, only in a later
 * turn of the event loop, and holds back all writes behind it. The server therefore also announces the step on its
 * election connections, which are idle, so that at least the first notification leaves at once.
 */
export class LongSteps {
  readonly #options: LongStepsOptions;
  readonly #intervalMs: number;
  /** By server: until when its announced step excuses its silence. */
  readonly #busyUntilMs = new Map<number, number>();
  /** When the current step began; null between steps. */
  #stepStartMs: number | null = null;
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  #isAnnounced = false;
  #endTimer: Timer | null = null;

  constructor(options: LongStepsOptions) {
    this.#options = options;
    this.#intervalMs = Math.min(options.tickTimeMs / 8, MAX_INTERVAL_MS);
  }

  /** Whether this server's notifications announce a long step. */
  get isAnnounced(): boolean {
    return this.#isAnnounced;
  }

  /** Call this regularly from within a step that may be long. */
  whileBusy(): void {
    const { clock, sendHeartbeat, notifyPeers } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#stepStartMs === null) {
      this.#stepStartMs = nowMs;
      this.#endTimer?.cancel();
      clock.defer(() => this.#onStepEnded());
    }
    if (nowMs - this.#heartbeatMs < this.#intervalMs) return;
    this.#heartbeatMs = nowMs;
    sendHeartbeat();
    if (nowMs - this.#stepStartMs < this.#intervalMs) return;
    this.#isAnnounced = true;
    notifyPeers();
  }

  /** Withdraws the announcement a little later, when the heartbeats that were held back have left. */
  #onStepEnded(): void {
    const { clock, notifyPeers } = this.#options;
    this.#stepStartMs = null;
    if (!this.#isAnnounced) return;
    const withdraw = (): void => {
      this.#isAnnounced = false;
      notifyPeers();
    };
    this.#endTimer = clock.setTimer(this.#intervalMs, withdraw, { background: true });
  }

  /** Call this for each notification from a member. */
  onNotification(from: number, { extension }: Notification): void {
    const { clock, initTimeoutMs } = this.#options;
    if (extension?.isBusy) this.#busyUntilMs.set(from, clock.monotonicMs() + initTimeoutMs);
    else this.#busyUntilMs.delete(from);
  }

  /**
   * Whether a long step explains another server's silence. That includes a step of this server, whose pings may have
   * been held back.
   */
  excuses(serverId: number): boolean {
    if (this.#isAnnounced) return true;
    const untilMs = this.#busyUntilMs.get(serverId);
    return untilMs !== undefined && this.#options.clock.monotonicMs() < untilMs;
  }
}
