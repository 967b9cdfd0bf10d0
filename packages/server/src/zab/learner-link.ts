import { Capability, type CommonPoint, hasCapability, type QuorumExtension, type Zxid } from "@vivarium/core/protocol";
import type { Link } from "./link-io.ts";

/** The phases of a learner connection, in order. */
export const LinkPhase = {
  /** Waiting for FOLLOWERINFO or OBSERVERINFO. */
  connected: 0,
  /**
   * The learner has reported its acceptedEpoch. The leader sends LEADERINFO once a quorum has done so and the new epoch
   * is stored.
   */
  infoReceived: 1,
  /** The leader has sent LEADERINFO and waits for ACKEPOCH. */
  leaderInfoSent: 2,
  /** The learner has sent ACKEPOCH. Its sync starts once a quorum has done so and currentEpoch is stored. */
  accepted: 3,
  /** The leader is reading its transaction log for the sync. */
  reading: 4,
  /** The leader has sent NEWLEADER and waits for the ACK. */
  syncing: 5,
  /** The learner has acknowledged NEWLEADER. The leader sends UPTODATE once a quorum has done so. */
  synced: 6,
  /** The leader has sent UPTODATE. */
  active: 7,
} as const;
export type LinkPhase = (typeof LinkPhase)[keyof typeof LinkPhase];

/** How a learner is synced: with a full snapshot, or with the missing transactions. */
export type SyncKind = "snap" | "diff";

/** The leader's state for one learner connection, including the timers that detect a slow or failed learner. */
export class LearnerLink {
  readonly link: Link;
  serverId = -1;
  /**
   * Whether the learner is treated as a follower. Followers receive PROPOSAL and COMMIT, and observers receive INFORM.
   */
  follower = false;
  /**
   * Vivarium's protocol extension from FOLLOWERINFO or OBSERVERINFO; null for Apache servers.
   */
  extension: QuorumExtension | null = null;
  /** Whether both ends have announced `Capability.cumulativePackets`. */
  isCumulative = false;
  /** The point at which the learner can compare its history with this server's, or null if unknown. */
  commonPoint: CommonPoint | null = null;
  /** Whether the learner has been sent the confirmed cluster ID. */
  hasConfirmedId = false;
  phase: LinkPhase = LinkPhase.connected;
  /** When the learner's last packet arrived. */
  lastReceivedMs: number;
  /** The sync in progress, if any. */
  sync: SyncKind | null = null;
  /** When the leader queued the sync, and how many of its bytes the learner has read. */
  syncStartMs = 0;
  syncBytes = 0;
  /** Whether the sync began with TRUNC, after which the learner reloads its tree from its own disk. */
  reloadsTree = false;
  /** The last PING round that the learner has answered, or -1 before its first response after UPTODATE. */
  answeredRound = -1;
  /** The last PING round before UPTODATE. The learner does not answer it or earlier rounds. */
  roundBefore = 0;
  /** The learner's last logged zxid, from ACKEPOCH. */
  zxid: Zxid = -1;
  /** The connection is closed if no packet arrives by this time. */
  deadlineMs: number;
  /** Whether the learner has responded to DRAIN. */
  isDrained = false;
  /** The zxid of the last DURABLE on this connection, or -1. */
  announcedDurable: Zxid = -1;
  /**
   * The unacknowledged proposal that is being timed, and the newest proposal, which is timed next. See Apache's
   * SyncLimitCheck.
   */
  #timedZxid: Zxid = -1;
  #timedSinceMs = 0;
  #newest: Zxid = -1;
  #newestSinceMs = 0;
  /** The last proposal before UPTODATE, or -1 if the learner had acknowledged all proposals by then. */
  #backlogEnd: Zxid = -1;
  #lastAcked: Zxid = -1;
  /** When the first PING since the learner's last packet was sent, or Infinity. */
  #pingedMs = Number.POSITIVE_INFINITY;

  constructor(link: Link, { nowMs, deadlineMs }: { nowMs: number; deadlineMs: number }) {
    this.link = link;
    this.lastReceivedMs = nowMs;
    this.deadlineMs = deadlineMs;
  }

  /** Whether this is a synced observer that can acknowledge proposals. */
  get isPromotable(): boolean {
    const isCapable = hasCapability(this.extension, Capability.observerPromotion);
    return isCapable && !this.follower && this.phase === LinkPhase.active;
  }

  onPacket(nowMs: number): void {
    this.lastReceivedMs = nowMs;
    this.#pingedMs = Number.POSITIVE_INFINITY;
  }

  /** Records the start of a PING round. A learner answers PING only after UPTODATE. */
  onPingSent(nowMs: number): void {
    if (this.phase !== LinkPhase.active) return;
    this.#pingedMs = Math.min(this.#pingedMs, nowMs);
  }

  /**
   * Whether the learner is synced and has left no PING or PROPOSAL unanswered for `limitMs`. The time counts from the
   * PING, not from the learner's last packet, so that a stalled leader does not blame the learner.
   */
  isResponsive(nowMs: number, limitMs: number): boolean {
    return this.phase === LinkPhase.active && nowMs - this.#pingedMs < limitMs && !this.lags(nowMs, limitMs);
  }

  /** Whether the learner has sent nothing since a PING that was sent at or before `ms`. */
  isSilentSince(ms: number): boolean {
    return this.#pingedMs <= ms;
  }

  proposed(zxid: Zxid, nowMs: number): void {
    if (this.#timedZxid === -1) {
      this.#timedZxid = zxid;
      this.#timedSinceMs = nowMs;
    } else {
      this.#newest = zxid;
      this.#newestSinceMs = nowMs;
    }
  }

  /**
   * Records that UPTODATE was sent. The learner need not acknowledge a proposal before that, so the proposal timers
   * restart here.
   */
  onUpToDateSent(round: number, nowMs: number): void {
    this.phase = LinkPhase.active;
    this.roundBefore = round;
    this.#backlogEnd = Math.max(this.#timedZxid, this.#newest);
    this.restartProposalTimers(nowMs);
  }

  restartProposalTimers(nowMs: number): void {
    this.#timedSinceMs = nowMs;
    this.#newestSinceMs = nowMs;
  }

  /** Whether an ACK shows progress on the proposals that were made during the sync. */
  advancesBacklog(zxid: Zxid): boolean {
    return this.#lastAcked < this.#backlogEnd && zxid > this.#lastAcked;
  }

  acked(zxid: Zxid): void {
    if (zxid > this.#lastAcked) this.#lastAcked = zxid;
    if (this.#timedZxid === -1 || zxid < this.#timedZxid) return;
    this.#timedZxid = this.#newest > zxid ? this.#newest : -1;
    this.#timedSinceMs = this.#newestSinceMs;
    this.#newest = -1;
  }

  /** Counts a PING response. PINGs sent before UPTODATE get no response. */
  onPingResponse(): void {
    if (this.phase !== LinkPhase.active) return;
    this.answeredRound = Math.max(this.answeredRound, this.roundBefore) + 1;
  }

  /** Whether the follower commits `zxid` early, at the latest when it has read the packets that were sent so far. */
  commitsEarly(zxid: Zxid): boolean {
    return zxid <= this.announcedDurable && zxid <= this.#lastAcked;
  }

  get hasUnacknowledgedProposal(): boolean {
    return this.#timedZxid !== -1;
  }

  /** Whether the learner has acknowledged all of its proposals up to `zxid`. */
  hasLoggedThrough(zxid: Zxid): boolean {
    return this.#timedZxid === -1 || this.#timedZxid > zxid;
  }

  /** Whether a proposal has been unacknowledged for longer than `limitMs`. */
  lags(nowMs: number, limitMs: number): boolean {
    return this.#timedZxid !== -1 && nowMs - this.#timedSinceMs > limitMs;
  }
}
