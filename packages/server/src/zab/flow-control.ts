import type { LearnerStatus, Link } from "./link-io.ts";

/**
 * The rate at which the credit refills, in milliseconds per millisecond. The credit is the time for which commits may
 * still be held for non-voting learners. It refills only while commits are not held for them.
 */
const CREDIT_REFILL = 0.1;

export interface FlowControlOptions {
  /** The maximum total backlog of all learners, in bytes. */
  readonly backlogBytes: number;
  readonly tickTimeMs: number;
  /** The initLimit setting, in ticks. */
  readonly initLimit: number;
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
  readonly holdsCommits: boolean;
  readonly shed: readonly { readonly link: Link; readonly reason: string }[];
}

/**
 * Applies backpressure when the learners' backlog exceeds the leader's memory limit. The leader holds commits, which
 * makes writers wait, while the learner with the largest backlog makes progress. Otherwise it disconnects (sheds) that
 * learner.
 *
 * Disconnecting alone would repeat forever under load, because the next sync queues more than the previous connection
 * did. Waiting alone would let one stalled learner stop the ensemble.
 *
 * Invariant: a learner is shed only while a quorum without it has acknowledged a proposal.
 */
export class FlowControl {
  readonly #options: FlowControlOptions;
  readonly #fullCreditMs: number;
  /**
   * How much longer commits may be held for non-voting learners, starting at `atMs`. All of them share this credit. If
   * each connection got new credit, a learner could stop all writes by reconnecting.
   */
  #credit: { readonly leftMs: number; readonly atMs: number };
  #waitsForNonVoter = false;

  constructor(options: FlowControlOptions) {
    this.#options = options;
    this.#fullCreditMs = options.initLimit * options.tickTimeMs;
    this.#credit = { leftMs: this.#fullCreditMs, atMs: Number.NEGATIVE_INFINITY };
  }

  /**
   * Decides whether to hold commits, and which learners to disconnect.
   *
   * @param hasHeldCommit whether a proposal has its quorum, and waits only because commits are held
   */
  decide(learners: readonly LearnerBacklog[], hasHeldCommit: boolean, nowMs: number): FlowDecision {
    const { backlogBytes } = this.#options;
    if (this.#waitsForNonVoter) this.#spendCredit(nowMs);
    this.#waitsForNonVoter = false;
    const shed: { link: Link; reason: string }[] = [];
    let totalBytes = learners.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const learner of [...learners].sort((first, second) => second.bytes - first.bytes)) {
      if (totalBytes <= backlogBytes) break;
      if (!hasHeldCommit) return { holdsCommits: true, shed };
      const problem = this.#reasonToShed(learner, nowMs);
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

  /** Returns the reason to shed this learner, or null if the leader should wait for it. */
  #reasonToShed(learner: LearnerBacklog, nowMs: number): string | null {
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

  /**
   * Deducts the time for which commits were held from the credit. Exhausted credit is restored all at once after the
   * refill time, because a sync needs one long wait and gains nothing from many short ones.
   */
  #spendCredit(nowMs: number): void {
    const leftMs = this.#credit.leftMs - (nowMs - this.#credit.atMs);
    const fullMs = this.#fullCreditMs;
    this.#credit = leftMs > 0 ? { leftMs, atMs: nowMs } : { leftMs: fullMs, atMs: nowMs + fullMs / CREDIT_REFILL };
  }
}
