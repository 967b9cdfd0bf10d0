import type { LearnerStatus, Link } from "./link-io.ts";

/** The rate at which a {@link ThrottleCredit} refills, in milliseconds per millisecond. */
const CREDIT_REFILL = 0.1;

/** The share of the backlog limit above which commits are throttled early for a syncing learner. */
export const THROTTLE_THRESHOLD = 0.5;

export interface FlowControlOptions {
  /** The maximum total backlog of all learners, in bytes. */
  readonly backlogBytes: number;
  readonly tickTimeMs: number;
  /** The initLimit setting, in ticks. */
  readonly initLimit: number;
  /** The setting `syncThrottleLimitMs`. */
  readonly syncThrottleLimitMs: number;
}

/** The current state of a learner's connection. */
export interface LearnerBacklog extends Omit<LearnerStatus, "isFollower"> {
  readonly link: Link;
  /**
   * Bytes of committed transactions queued for the learner. It is 0 for the followers whose ACKs completed the last
   * commit.
   */
  readonly bytes: number;
  /** When the learner last sent data or read queued data. */
  readonly progressMs: number;
}

export interface FlowDecision {
  readonly throttlesCommits: boolean;
  readonly shed: readonly { readonly link: Link; readonly reason: string }[];
}

/**
 * Applies backpressure when the learners' backlog exceeds the leader's memory limit. While the learner with the largest
 * backlog makes progress, the leader throttles commits: it commits nothing until the backlog has shrunk, so writers wait.
 * Otherwise it disconnects (sheds) that learner.
 *
 * Disconnecting alone would repeat forever under load, because the next sync queues more than the previous connection
 * did. Waiting alone would let one stalled learner stop the ensemble.
 *
 * A syncing learner reads none of its backlog until it has stored the snapshot. Writes would fill the queue and then
 * stop for the rest of the sync, so commits are throttled early, before the limit is reached.
 *
 * Invariant: a learner is shed only while a quorum without it has acknowledged a proposal.
 */
export class FlowControl {
  readonly #options: FlowControlOptions;
  /** Voters have their own credit for syncs, so that a slow observer cannot keep a voter from rejoining. */
  #voterSyncCredit: ThrottleCredit;
  /** The voter whose sync last used that credit. */
  #syncingVoter: Link | null = null;
  /** The credit for non-voting learners during their sync, and the one for those that lag afterwards. */
  readonly #nonVoterSyncCredit: ThrottleCredit;
  readonly #nonVoterCredit: ThrottleCredit;
  /** The credit that pays for the current throttling, if any does. */
  #creditInUse: ThrottleCredit | null = null;
  /** The learner for which commits are throttled early, since when, and the total backlog at that time. */
  #earlyThrottle: { readonly link: Link; readonly sinceMs: number; readonly bytes: number } | null = null;

  constructor(options: FlowControlOptions) {
    this.#options = options;
    this.#voterSyncCredit = new ThrottleCredit(options.syncThrottleLimitMs);
    this.#nonVoterSyncCredit = new ThrottleCredit(options.syncThrottleLimitMs);
    this.#nonVoterCredit = new ThrottleCredit(options.initLimit * options.tickTimeMs);
  }

  /**
   * Decides whether to throttle commits, and which learners to disconnect.
   *
   * @param hasThrottledCommit whether a proposal has its quorum, and waits only because commits are throttled
   */
  decide(learners: readonly LearnerBacklog[], hasThrottledCommit: boolean, nowMs: number): FlowDecision {
    const { backlogBytes } = this.#options;
    this.#creditInUse?.endThrottling(nowMs);
    this.#creditInUse = null;
    this.#restoreCreditAfterSync(learners);
    const shed: { link: Link; reason: string }[] = [];
    let totalBytes = learners.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const learner of [...learners].sort((first, second) => second.bytes - first.bytes)) {
      if (totalBytes <= backlogBytes) {
        const throttlesCommits = totalBytes > this.#allowedBytes(learner, totalBytes, nowMs);
        if (throttlesCommits) this.#throttleFor(learner, nowMs);
        return { throttlesCommits, shed };
      }
      if (!hasThrottledCommit) return { throttlesCommits: true, shed };
      const problem = this.#reasonToShed(learner, nowMs);
      if (problem === null) {
        this.#throttleFor(learner, nowMs);
        return { throttlesCommits: true, shed };
      }
      const reason = `${learner.bytes} bytes are queued for it, the limit for all learners is ${backlogBytes} (replicationMemoryLimit), and ${problem}`;
      shed.push({ link: learner.link, reason });
      totalBytes -= learner.bytes;
    }
    return { throttlesCommits: false, shed };
  }

  /**
   * Restores the voters' credit once the sync that used it has completed. Otherwise, when voters are replaced one after
   * another, the second would get only what the first has left.
   */
  #restoreCreditAfterSync(learners: readonly LearnerBacklog[]): void {
    if (!learners.some(({ link, isSyncing }) => link === this.#syncingVoter && !isSyncing)) return;
    this.#syncingVoter = null;
    this.#voterSyncCredit = new ThrottleCredit(this.#options.syncThrottleLimitMs);
  }

  /**
   * Returns the total backlog that is allowed now, given the learner with the largest one. During early throttling,
   * the allowance approaches the limit without reaching it: the free space has shrunk to 1/2 after initLimit, to 1/3
   * after twice that time, and so on. The length of the sync therefore need not be known.
   */
  #allowedBytes(learner: LearnerBacklog, totalBytes: number, nowMs: number): number {
    const { backlogBytes, initLimit, tickTimeMs } = this.#options;
    const isThrottled = learner.isSyncing && totalBytes > THROTTLE_THRESHOLD * backlogBytes;
    if (!isThrottled || this.#reasonToShed(learner, nowMs) !== null) {
      this.#earlyThrottle = null;
      return backlogBytes;
    }
    if (this.#earlyThrottle?.link !== learner.link)
      this.#earlyThrottle = { link: learner.link, sinceMs: nowMs, bytes: totalBytes };
    const { sinceMs, bytes } = this.#earlyThrottle;
    return backlogBytes - (backlogBytes - bytes) / (1 + (nowMs - sinceMs) / (initLimit * tickTimeMs));
  }

  /** Returns the reason to shed this learner, or null if the leader should wait for it. */
  #reasonToShed(learner: LearnerBacklog, nowMs: number): string | null {
    const silentMs = nowMs - learner.progressMs;
    if (silentMs >= this.#options.tickTimeMs && !learner.maySyncSilently) {
      return `it has made no progress for ${Math.round(silentMs)} ms`;
    }
    const credit = this.#creditFor(learner);
    if (credit === null || credit.leftMs(nowMs) > 0) return null;
    return learner.isSyncing
      ? "writes have waited for syncs for syncThrottleLimitMs; raise that setting or the memory limit if this repeats"
      : "writes have waited for observers for initLimit ticks; raise initLimit or the memory limit if this repeats";
  }

  /** A synced voter needs no credit, because the leader disconnects it if it lags for syncLimit. */
  #creditFor({ isSyncing, isVoter }: LearnerBacklog): ThrottleCredit | null {
    if (isSyncing) return isVoter ? this.#voterSyncCredit : this.#nonVoterSyncCredit;
    return isVoter ? null : this.#nonVoterCredit;
  }

  #throttleFor(learner: LearnerBacklog, nowMs: number): void {
    this.#creditInUse = this.#creditFor(learner);
    this.#creditInUse?.beginThrottling(nowMs);
    if (this.#creditInUse === this.#voterSyncCredit) this.#syncingVoter = learner.link;
  }
}

/**
 * The time for which commits may still be throttled for a class of learners. It refills only while commits are not
 * throttled for them. All learners of the class share it: if each connection got new credit, a learner could stop all
 * writes by reconnecting.
 */
class ThrottleCredit {
  readonly #fullMs: number;
  /** The credit at the time `#atMs`. Before that time, there is none. */
  #leftMs: number;
  #atMs = Number.NEGATIVE_INFINITY;

  constructor(fullMs: number) {
    this.#fullMs = fullMs;
    this.#leftMs = fullMs;
  }

  leftMs(nowMs: number): number {
    return nowMs < this.#atMs ? 0 : Math.min(this.#fullMs, this.#leftMs + (nowMs - this.#atMs) * CREDIT_REFILL);
  }

  beginThrottling(nowMs: number): void {
    this.#leftMs = this.leftMs(nowMs);
    this.#atMs = nowMs;
  }

  /**
   * Deducts the time since `beginThrottling`. Exhausted credit is restored all at once after the refill time, because a sync
   * needs one long wait and gains nothing from many short ones.
   */
  endThrottling(nowMs: number): void {
    this.#leftMs -= nowMs - this.#atMs;
    this.#atMs = nowMs;
    if (this.#leftMs > 0) return;
    this.#leftMs = this.#fullMs;
    this.#atMs += this.#fullMs / CREDIT_REFILL;
  }
}
