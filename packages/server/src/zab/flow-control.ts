import type { LearnerStatus, Link } from "./link-io.ts";

/** Learners that do not vote earn back this share of the time in which writers do not wait for them. */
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
  readonly #fullCreditMs: number;
  /**
   * For how much longer commits may be held for learners that do not vote, from `atMs` on. They share it, because one that
   * got new credit with each connection could stop all writes by reconnecting.
   */
  #credit: { readonly leftMs: number; readonly atMs: number };
  #waitsForNonVoter = false;

  constructor(options: FlowControlOptions) {
    this.#options = options;
    this.#fullCreditMs = options.initLimit * options.tickTimeMs;
    this.#credit = { leftMs: this.#fullCreditMs, atMs: Number.NEGATIVE_INFINITY };
  }

  /** @param hasHeldCommit whether a proposal has its quorum, and waits only because commits are held */
  decide(learners: readonly LearnerBacklog[], hasHeldCommit: boolean, nowMs: number): FlowDecision {
    const { backlogBytes } = this.#options;
    if (this.#waitsForNonVoter) this.#spendCredit(nowMs);
    this.#waitsForNonVoter = false;
    const shed: { link: Link; reason: string }[] = [];
    let totalBytes = learners.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const learner of [...learners].sort((one, other) => other.bytes - one.bytes)) {
      if (totalBytes <= backlogBytes) break;
      if (!hasHeldCommit) return { holdsCommits: true, shed };
      const problem = this.#problemOf(learner, nowMs);
      if (problem === null) {
        this.#waitsForNonVoter = !learner.isVoter;
        if (this.#waitsForNonVoter) this.#credit = { leftMs: this.#creditMs(nowMs), atMs: nowMs };
        return { holdsCommits: true, shed };
      }
      const reason = `${learner.bytes} bytes are queued for it, the limit for all learners is ${backlogBytes} (replicationMemoryLimit), and ${problem}`;
      shed.push({ link: learner.link, reason });
      totalBytes -= learner.bytes;
    }
    return { holdsCommits: false, shed };
  }

  /** Why the leader does not wait for this learner; null if it does. */
  #problemOf(learner: LearnerBacklog, nowMs: number): string | null {
    const silentMs = nowMs - learner.progressMs;
    if (silentMs >= this.#options.tickTimeMs && !learner.maySyncSilently) {
      return `it has made no progress for ${Math.round(silentMs)} ms`;
    }
    // A voter must catch up however long that takes. The leader's own deadlines, initLimit and syncLimit, still apply.
    if (learner.isVoter || this.#creditMs(nowMs) > 0) return null;
    return "writes have waited for observers for initLimit ticks; raise initLimit or the memory limit if this repeats";
  }

  #creditMs(nowMs: number): number {
    const { leftMs, atMs } = this.#credit;
    return nowMs < atMs ? 0 : Math.min(this.#fullCreditMs, leftMs + (nowMs - atMs) * CREDIT_REFILL);
  }

  /** Used-up credit returns all at once: a sync needs one long wait, and would waste many short ones. */
  #spendCredit(nowMs: number): void {
    const leftMs = this.#credit.leftMs - (nowMs - this.#credit.atMs);
    const fullMs = this.#fullCreditMs;
    this.#credit = leftMs > 0 ? { leftMs, atMs: nowMs } : { leftMs: fullMs, atMs: nowMs + fullMs / CREDIT_REFILL };
  }
}
