/**
 * A detector at work on a ZooKeeper connection, which has no heartbeats of the regular kind: any packet is a sign of life, they
 * come by thousands or not at all, and some only when they are asked for. A detector that took each for a heartbeat would learn
 * from a busy second that a quiet one is a failure.
 *
 * So what is learnt is how much later than due the signs come. About once an interval, the worst of that becomes one heartbeat,
 * that much late; and the time by which the detector lets the next heartbeat be late is given to the next sign.
 */
import { type DetectorChoice, makeDetector } from "./choice.ts";
import { type FailureDetector, NEVER } from "./failure-detector.ts";

const WARM_UP = 10;
/** Of an interval: a ping that comes a little early is a heartbeat of its own all the same. */
const EARLIEST = 0.9;
/** What is due now cannot be here yet, whatever a detector without a margin has learnt. */
const LEAST_SLACK_MS = 1;

export class Vigil {
  readonly intervalMs: number;
  readonly #detector: FailureDetector;
  #warmUp: number;
  #dueMs = NEVER;
  #slackMs = NEVER;
  #worstMs = 0;
  #learnAtMs = Number.NEGATIVE_INFINITY;
  /** The last heartbeat, in the detector's time. */
  #beatMs = 0;

  /** @param intervalMs between the pings of an idle connection */
  constructor(choice: DetectorChoice, intervalMs: number) {
    this.intervalMs = intervalMs;
    this.#detector = makeDetector(choice, intervalMs);
    this.#warmUp = choice.warmUp ?? WARM_UP;
  }

  /** From then on the peer is suspected. Infinity while nothing is due, and while the detector warms up. */
  get deadlineMs(): number {
    return this.#dueMs + this.#slackMs;
  }

  /** A peer that pings by itself has said something: the next is due within an interval. */
  heard(nowMs: number): void {
    this.answered(nowMs);
    this.#dueMs = nowMs + this.intervalMs;
  }

  /** A peer that only answers was asked. Counting from here, a ping that we sent late is not held against it. */
  asked(nowMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, nowMs);
  }

  /** Such a peer has said something. */
  answered(nowMs: number): void {
    this.#worstMs = Math.max(this.#worstMs, nowMs - this.#dueMs);
    this.#dueMs = NEVER;
    if (nowMs < this.#learnAtMs) return;
    this.#learnAtMs = nowMs + this.intervalMs * EARLIEST;
    this.#beatMs += this.intervalMs + this.#worstMs;
    this.#worstMs = 0;
    this.#detector.heartbeat(this.#beatMs);
    if (--this.#warmUp > 0) return;
    this.#slackMs = Math.max(LEAST_SLACK_MS, this.#detector.deadline() - this.#beatMs - this.intervalMs);
  }
}
