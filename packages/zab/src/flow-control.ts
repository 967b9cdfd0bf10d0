import type { LearnerStatus, Link } from "./link-io.ts";

/** A learner that does not vote earns back this share of the time in which writers do not wait for it. */
const CREDIT_REFILL = 0.1;

export interface FlowControlOptions {
  /** The most that all learners together may lag behind, in bytes. */
  readonly backlogBytes: number;
  readonly tickTimeMs: number;
  /** In ticks. */
  readonly initLimit: number;
}

/** A learner's connection at one instant. */
export interface LearnerBacklog extends Omit<LearnerStatus, "isFollower"> {
  readonly link: Link;
  /** Queued for it and already committed. It is 0 for the followers whose acknowledgements made the last commit. */
  readonly bytes: number;
  /** When it last sent something or took queued data. */
  readonly progressMs: number;
}

export interface FlowDecision {
  readonly holdsCommits: boolean;
  readonly shed: readonly { readonly link: Link; readonly reason: string }[];
}

/**
 * Decides what a leader does when its learners lag behind by more than it has memory for. It holds commits, which makes
 * writers wait, for as long as the learner with the largest backlog makes progress. Otherwise it disconnects that learner.
 *
 * Disconnecting alone would never end under load, because the next sync queues more than the connection before it did.
 * Waiting alone would let one stalled learner stop the ensemble.
 *
 * Invariant: a learner is shed only while a quorum without it has acknowledged a proposal.
 */
export class FlowControl {
  readonly #options: FlowControlOptions;
  /** For how much longer commits may be held for a learner, as of `atMs`. */
  readonly #credits = new Map<Link, { readonly leftMs: number; readonly atMs: number }>();
  #waitsFor: Link | null = null;

  constructor(options: FlowControlOptions) {
    this.#options = options;
  }

  /** @param hasHeldCommit whether a proposal has its quorum, and waits only because commits are held */
  decide(learners: readonly LearnerBacklog[], hasHeldCommit: boolean, nowMs: number): FlowDecision {
    const { backlogBytes } = this.#options;
    if (this.#waitsFor !== null) this.#spendCredit(this.#waitsFor, nowMs);
    this.#waitsFor = null;
    const shed: { link: Link; reason: string }[] = [];
    let totalBytes = learners.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const learner of [...learners].sort((one, other) => other.bytes - one.bytes)) {
      if (totalBytes <= backlogBytes) break;
      if (!hasHeldCommit) return { holdsCommits: true, shed };
      const problem = this.#problemOf(learner, nowMs);
      if (problem === null) {
        this.#waitsFor = learner.link;
        this.#credits.set(learner.link, { leftMs: this.#creditMs(learner.link, nowMs), atMs: nowMs });
        return { holdsCommits: true, shed };
      }
      const reason = `${learner.bytes} bytes are queued for it, the limit for all learners is ${backlogBytes} (replicationMemoryLimit), and ${problem}`;
      shed.push({ link: learner.link, reason });
      totalBytes -= learner.bytes;
    }
    return { holdsCommits: false, shed };
  }

  disconnected(link: Link): void {
    this.#credits.delete(link);
  }

  /** Why the leader does not wait for this learner; null if it does. */
  #problemOf(learner: LearnerBacklog, nowMs: number): string | null {
    const silentMs = nowMs - learner.progressMs;
    if (silentMs >= this.#options.tickTimeMs && !learner.maySyncSilently) {
      return `it has made no progress for ${Math.round(silentMs)} ms`;
    }
    // A voter must catch up however long that takes. The leader's own deadlines, initLimit and syncLimit, still apply.
    if (learner.isVoter || this.#creditMs(learner.link, nowMs) > 0) return null;
    return "writes have waited for it for initLimit ticks; raise initLimit or the memory limit if this repeats";
  }

  #creditMs(link: Link, nowMs: number): number {
    const fullMs = this.#options.initLimit * this.#options.tickTimeMs;
    const credit = this.#credits.get(link);
    return credit === undefined ? fullMs : Math.min(fullMs, credit.leftMs + (nowMs - credit.atMs) * CREDIT_REFILL);
  }

  #spendCredit(link: Link, nowMs: number): void {
    const credit = this.#credits.get(link);
    if (credit !== undefined) this.#credits.set(link, { leftMs: credit.leftMs - (nowMs - credit.atMs), atMs: nowMs });
  }
}
