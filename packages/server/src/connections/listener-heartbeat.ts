import type { Clock, Network, Timer } from "@vivarium/core/runtime";
import { ListeningClock, type ListeningTime } from "../sessions/index.ts";

/** The time between heartbeats, in ticks. */
const INTERVAL_TICKS = 1 / 4;
/** A heartbeat may be late by half an interval before the delay counts as a stall. */
const MAX_GAP_TICKS = 3 / 8;

export interface ListenerHeartbeatOptions {
  readonly clock: Clock;
  readonly tickTimeMs: number;
  readonly network?: Pick<Network, "afterPendingInput"> | undefined;
  /** Called at each heartbeat, with the monotonic time. */
  onHeartbeat(nowMs: number): void;
}

/**
 * Drives the `ListeningClock` with a timer. The timer fires only between event-loop turns, and every turn polls the
 * sockets. A late timer therefore means that the server was not reading from clients, whatever the cause.
 *
 * I/O threads poll their sockets independently, so with them a heartbeat counts only once their input has arrived.
 */
export class ListenerHeartbeat {
  readonly #options: ListenerHeartbeatOptions;
  readonly #listening: ListeningClock;
  #timer: Timer | null = null;

  constructor(options: ListenerHeartbeatOptions) {
    const { clock, tickTimeMs } = options;
    this.#options = options;
    this.#listening = new ListeningClock({ maxGapMs: tickTimeMs * MAX_GAP_TICKS, nowMs: clock.monotonicMs() });
  }

  get listening(): ListeningTime {
    return this.#listening;
  }

  start(): void {
    if (this.#timer === null) this.#beat();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #beat(): void {
    const { clock, tickTimeMs, onHeartbeat, network } = this.#options;
    const nowMs = clock.monotonicMs();
    if (network?.afterPendingInput === undefined) this.#listening.heartbeat(nowMs);
    else network.afterPendingInput(() => this.#listening.heartbeat(clock.monotonicMs()));
    this.#timer = clock.setTimer(tickTimeMs * INTERVAL_TICKS, () => this.#beat(), { background: true });
    onHeartbeat(nowMs);
  }
}
