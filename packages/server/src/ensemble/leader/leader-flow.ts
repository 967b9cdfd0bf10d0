import type { Clock, Timer } from "@vivarium/core/runtime";
import { FlowControl, type Leader, type LearnerBacklog, THROTTLE_THRESHOLD } from "../../zab/index.ts";
import type { TermOptions } from "../term/term.ts";
import type { LearnerStreams } from "./learner-streams.ts";

/**
 * How often the queues are checked while commits are throttled. Polling is needed because a shrinking queue sends no input to
 * the state machine.
 */
const POLL_MS = 5;

export interface LeaderFlowOptions
  extends Pick<TermOptions, "config" | "settings" | "limits" | "buffers" | "memberLog"> {
  readonly clock: Clock;
  readonly leader: Leader;
  readonly streams: LearnerStreams;
  /** The size of the forwarded requests that wait to be proposed. */
  forwardedBytes(): number;
  throttleCommits(isThrottled: boolean): void;
}

/**
 * Applies backpressure to keep a leader's replication buffers within their limits, and charges them to the memory
 * budget. It throttles commits while learners (see {@link FlowControl}) or the leader's own disk are too far behind.
 */
export class LeaderFlow {
  readonly #options: LeaderFlowOptions;
  readonly #control: FlowControl;
  #throttlesCommits = false;
  #poll: Timer | null = null;

  constructor(options: LeaderFlowOptions) {
    const { limits, config, settings } = options;
    const { initLimit } = settings;
    this.#options = options;
    const { tickTimeMs, syncThrottleLimitMs } = config;
    this.#control = new FlowControl({ backlogBytes: limits.backlogBytes, tickTimeMs, initLimit, syncThrottleLimitMs });
  }

  /** Call this once per turn of the event loop in which the leader had input. */
  check(): void {
    const { clock, limits, buffers, memberLog, leader, streams, forwardedBytes } = this.#options;
    const inFlightBytes = leader.outstandingBytes + forwardedBytes();
    const { bufferedBytes } = streams;
    buffers.set(inFlightBytes + bufferedBytes + memberLog.bufferedBytes);
    streams.throttleNonVoters(inFlightBytes > limits.outstandingBytes);
    // A leadership transfer admits no more writes, and needs the commits of those in flight.
    const isDiskBehind =
      !leader.isTransferring && memberLog.unflushedBytes - leader.outstandingBytes > limits.diskBacklogBytes;
    if (!isDiskBehind && !this.#throttlesCommits && bufferedBytes <= THROTTLE_THRESHOLD * limits.backlogBytes) return;

    streams.shedNonVoters();
    const nowMs = clock.monotonicMs();
    const { throttlesCommits, shed } = this.#control.decide(this.#backlogs(), leader.hasThrottledCommit, nowMs);
    for (const { link, reason } of shed) streams.shed(link, reason);
    this.#setThrottled(throttlesCommits || isDiskBehind);
  }

  stop(): void {
    this.#poll?.cancel();
  }

  #backlogs(): LearnerBacklog[] {
    const { leader, streams } = this.#options;
    return [...streams.entries()].flatMap(([link, { queuedBytes, progressMs, closeReason }]) => {
      const status = leader.learners.statusOf(link);
      if (status === undefined || closeReason !== null) return [];
      const bytes = Math.max(0, queuedBytes - (status.isFollower ? leader.outstandingBytes : 0));
      return [{ ...status, link, bytes, progressMs }];
    });
  }

  #setThrottled(isThrottled: boolean): void {
    const { clock, throttleCommits } = this.#options;
    this.#poll?.cancel();
    // While commits are throttled, repeat the input periodically. Each input to the state machine triggers another `check`
    // after the sockets have been read.
    this.#poll = isThrottled ? clock.setTimer(POLL_MS, () => throttleCommits(true)) : null;
    if (isThrottled === this.#throttlesCommits) return;
    this.#throttlesCommits = isThrottled;
    throttleCommits(isThrottled);
  }
}
