import type { Notification } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { StepKind } from "../tree/index.ts";

/** The longest time between two heartbeats of a long step. The interval is an eighth of a tick if that is shorter. */
const MAX_INTERVAL_MS = 250;

export interface LongStepsOptions {
  readonly clock: Clock;
  readonly config: Pick<ServerConfig, "tickTimeMs" | "fastFailover" | "sslQuorum" | "portUnification">;
  readonly syncTimeoutMs: number;
  /** Sends a heartbeat on each quorum connection. */
  sendHeartbeat(kind: StepKind): void;
  /** Sends an election notification to this server's learners, which may be waiting for it. */
  notifyPeers(): void;
}

/**
 * Prevents a long synchronous step, such as a large transaction, from being taken for a failure of its server.
 *
 * The server sends heartbeats on its quorum connections from within the step, which Apache peers understand too. But
 * those may not leave before the step ends: Node.js completes a TLS write, or a write under backpressure, only in a later
 * turn of the event loop, and delays all writes behind it.
 *
 * With `fastFailover`, the server therefore also announces the step on its election connections. These are idle, so at
 * least the first notification leaves at once. An announcement suspends only the short timeout. A server must not wait for
 * longer than syncLimit, because it serves its clients meanwhile.
 */
export class LongSteps {
  readonly #options: LongStepsOptions;
  readonly #intervalMs: number;
  /** How long a notification excuses its sender. Without TLS, the next one follows after an interval. */
  readonly #excuseMs: number;
  readonly #excusedUntilMs = new Map<number, number>();
  /** When the current step began; null between steps. */
  #stepStartMs: number | null = null;
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  #isAnnounced = false;
  /** Set from the end of an announced step until the announcement is withdrawn. */
  #withdrawal: Timer | null = null;

  constructor(options: LongStepsOptions) {
    const { config, syncTimeoutMs } = options;
    this.#options = options;
    this.#intervalMs = Math.min(config.tickTimeMs / 8, MAX_INTERVAL_MS);
    this.#excuseMs = config.sslQuorum || config.portUnification ? syncTimeoutMs : 2 * MAX_INTERVAL_MS;
  }

  /** Whether this server's notifications announce a long step. */
  get isAnnounced(): boolean {
    return this.#isAnnounced;
  }

  /** Call this regularly from within a step that may be long. */
  whileBusy(kind: StepKind): void {
    const { clock, config, sendHeartbeat, notifyPeers } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#stepStartMs === null) {
      this.#stepStartMs = nowMs;
      clock.defer(() => this.#onStepEnded());
    }
    // Reads of some thousand children are common, and most of them are short.
    if (kind === "read" && this.#stepStartMs + this.#intervalMs > nowMs) return;
    if (nowMs - this.#heartbeatMs < this.#intervalMs) return;
    this.#heartbeatMs = nowMs;
    sendHeartbeat(kind);
    if (!config.fastFailover || nowMs - this.#stepStartMs < this.#intervalMs) return;
    this.#isAnnounced = true;
    this.#withdrawal?.cancel();
    this.#withdrawal = null;
    notifyPeers();
  }

  /** Withdraws the announcement a little later, when the heartbeats that were delayed have left. */
  #onStepEnded(): void {
    const { clock, notifyPeers } = this.#options;
    this.#stepStartMs = null;
    if (!this.#isAnnounced) return;
    const withdraw = (): void => {
      this.#isAnnounced = false;
      this.#withdrawal = null;
      notifyPeers();
    };
    this.#withdrawal ??= clock.setTimer(this.#intervalMs, withdraw, { background: true });
  }

  /** Call this for each notification from a member. */
  onNotification(from: number, { extension }: Notification): void {
    const { clock, config } = this.#options;
    if (config.fastFailover && extension?.isBusy) this.#excusedUntilMs.set(from, clock.monotonicMs() + this.#excuseMs);
    else this.#excusedUntilMs.delete(from);
  }

  /** Whether another server has announced a long step, which explains its silence. */
  excuses(serverId: number): boolean {
    const untilMs = this.#excusedUntilMs.get(serverId);
    return untilMs !== undefined && this.#options.clock.monotonicMs() < untilMs;
  }
}
