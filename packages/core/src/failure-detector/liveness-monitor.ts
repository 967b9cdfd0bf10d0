import { createDetector, type DetectorChoice } from "./detector-choice.ts";
import { type FailureDetector, NEVER } from "./failure-detector.ts";

const WARM_UP = 10;
/**
 * The minimum fraction of an interval between two heartbeats, so that a slightly early ping still counts as a separate
 * heartbeat.
 */
const MIN_INTERVAL_FRACTION = 0.9;
/**
 * The minimum time allowed for a response. A response cannot arrive instantly, even if a detector without a margin
 * predicts that.
 */
const MIN_SLACK_MS = 1;

/**
 * Applies a failure detector to a ZooKeeper connection.
 *
 * Such a connection has no regular heartbeats. Every packet shows that the peer is alive, packets arrive in bursts or
 * not at all, and some peers only send responses. A detector that treated each packet as a heartbeat would learn from a
 * busy second that a quiet second is a failure.
 *
 * The monitor therefore measures how overdue each packet is. About once per interval it feeds the detector one
 * synthetic heartbeat, delayed by the worst lateness in that interval. The lateness that the detector tolerates for the
 * next heartbeat then applies to the next packet.
 */
export class LivenessMonitor {
  readonly intervalMs: number;
  readonly #detector: FailureDetector;
  #warmUp: number;
  #dueMs = NEVER;
  #slackMs = NEVER;
  #worstMs = 0;
  #learnAtMs = Number.NEGATIVE_INFINITY;
  /** The time of the last synthetic heartbeat. */
  #beatMs = 0;

  /** @param intervalMs the time between pings on an idle connection */
  constructor(choice: DetectorChoice, intervalMs: number) {
    this.intervalMs = intervalMs;
    this.#detector = createDetector(choice, intervalMs);
    this.#warmUp = choice.warmUp ?? WARM_UP;
  }

  /** The time at which the peer becomes suspected. Infinity while no packet is due and during warm-up. */
  get deadlineMs(): number {
    return this.#dueMs + this.#slackMs;
  }

  /** Records a packet from a peer that sends pings. The next packet is due within one interval. */
  recordActivity(nowMs: number): void {
    this.recordResponse(nowMs);
    this.#dueMs = nowMs + this.intervalMs;
  }

  /**
   * Records a ping sent to a peer that only responds. The response is timed from now, so a late ping does not count
   * against the peer.
   */
  recordPing(nowMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, nowMs);
  }

  /** Records a packet from a peer that only responds. */
  recordResponse(nowMs: number): void {
    this.#worstMs = Math.max(this.#worstMs, nowMs - this.#dueMs);
    this.#dueMs = NEVER;
    if (nowMs < this.#learnAtMs) return;
    this.#learnAtMs = nowMs + this.intervalMs * MIN_INTERVAL_FRACTION;
    this.#beatMs += this.intervalMs + this.#worstMs;
    this.#worstMs = 0;
    this.#detector.heartbeat(this.#beatMs);
    if (--this.#warmUp > 0) return;
    this.#slackMs = Math.max(MIN_SLACK_MS, this.#detector.deadline() - this.#beatMs - this.intervalMs);
  }
}
