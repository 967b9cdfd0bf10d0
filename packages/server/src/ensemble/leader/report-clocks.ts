import { ListeningClock } from "../../sessions/index.ts";
import { type LeaseTiming, MAX_HEARTBEAT_MS } from "../lease/lease-timing.ts";

/**
 * The longest time between two ping responses, in ticks, that does not count as a stall. Learners are pinged every half
 * tick, and a response may be a quarter tick late.
 */
const MAX_GAP_TICKS = 3 / 4;

/** The age of the last ping that a learner with a lease has answered, in heartbeats, above which it counts as stalled. */
const MAX_PING_AGE_HEARTBEATS = 2;

/** Measures the timeouts of the sessions that one learner has reported. It does not advance while the learner is stalled. */
export interface ReportClock {
  /** The time that is added to each timeout. */
  readonly marginMs: number;
  /** How long the learner may still respond to clients after its connection has closed; null if that is unknown. */
  readonly leaseMs: number | null;
  /** @param answeredPingMs see `LearnerLink.answeredPingMs` */
  onPingResponse(nowMs: number, answeredPingMs: number): void;
  /** The time from which the timeout of a session counts if it is reported now. */
  reportedAt(nowMs: number): number;
  /** The time up to which the learner's reports are complete. */
  completeUntil(nowMs: number): number;
  /** Whether the sessions must be extended because of a stall. Each call covers the time since the previous one. */
  takeStall(nowMs: number): boolean;
}

/** For a learner without a lease. A report counts as complete when it arrives, and a little longer. */
export class ResponseClock implements ReportClock {
  readonly marginMs = 0;
  readonly leaseMs = null;
  readonly #listening: ListeningClock;
  /** The stall time by which the sessions have already been extended. */
  #creditedMs = 0;

  constructor(tickTimeMs: number, nowMs: number) {
    this.#listening = new ListeningClock({ maxGapMs: tickTimeMs * MAX_GAP_TICKS, nowMs });
  }

  onPingResponse(nowMs: number): void {
    this.#listening.heartbeat(nowMs);
  }

  reportedAt(nowMs: number): number {
    return this.#listening.at(nowMs);
  }

  completeUntil(nowMs: number): number {
    return this.#listening.at(nowMs);
  }

  takeStall(nowMs: number): boolean {
    const creditedMs = this.#creditedMs;
    this.#creditedMs = this.#listening.stalledMs(nowMs);
    return this.#creditedMs > creditedMs;
  }
}

/**
 * For a learner with a lease. A report is complete only up to the time at which its ping was sent, which holds however
 * long the packets take. The margin covers the age of that ping twice: here, and between an observer master and its
 * observers, whose heartbeat may be slower.
 */
export class PingClock implements ReportClock {
  readonly marginMs: number;
  readonly leaseMs: number;
  readonly #maxAgeMs: number;
  #completeUntilMs: number;

  constructor({ heartbeatMs, leaseMs }: LeaseTiming, nowMs: number) {
    this.#maxAgeMs = MAX_PING_AGE_HEARTBEATS * heartbeatMs;
    this.marginMs = this.#maxAgeMs + MAX_PING_AGE_HEARTBEATS * MAX_HEARTBEAT_MS;
    this.leaseMs = leaseMs;
    this.#completeUntilMs = nowMs;
  }

  onPingResponse(_nowMs: number, answeredPingMs: number): void {
    this.#completeUntilMs = Math.max(this.#completeUntilMs, answeredPingMs);
  }

  reportedAt(nowMs: number): number {
    return nowMs;
  }

  completeUntil(): number {
    return this.#completeUntilMs;
  }

  takeStall(nowMs: number): boolean {
    return nowMs - this.#completeUntilMs > this.#maxAgeMs;
  }
}
