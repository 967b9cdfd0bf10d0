/**
 * Discovery, the leader's side: which epoch is new to a quorum, and whether that quorum knows nothing that the leader
 * does not. A quorum that has promised the new epoch will listen to no leader of an older one; and any transaction that
 * was ever committed is known to one of its members, hence to the leader. While the membership changes, it is a quorum of
 * both: two leaders that each asked one of them could take the same epoch. Apache asks that in force alone.
 *
 * @see fact sheet "quorum-protocol", section 6; Leader.getEpochToPropose, waitForEpochAck
 */
import type { History } from "./foreign-history.ts";
import type { Membership } from "./membership.ts";
import type { Rules } from "./rules.ts";

export class Discovery {
  readonly #id: number;
  readonly #own: History;
  readonly #membership: Membership;
  readonly #rules: Rules;
  readonly #told: Set<number>;
  readonly #acked: Set<number>;
  #highestAccepted: number;
  #epoch: number | null = null;

  constructor(id: number, own: History & { acceptedEpoch: number }, membership: Membership, rules: Rules) {
    this.#id = id;
    this.#own = own;
    this.#membership = membership;
    this.#rules = rules;
    this.#told = new Set([id]);
    this.#acked = new Set([id]);
    this.#highestAccepted = own.acceptedEpoch;
  }

  /** The new epoch, once a quorum has told what it accepted before. */
  get epoch(): number | null {
    return this.#epoch;
  }

  /**
   * A learner tells the epoch it accepted last; those of observers raise the new one, but do not count. One that observes
   * now and is to vote by the next membership counts there, or a change found in the log could not be completed.
   */
  tell(id: number, acceptedEpoch: number): void {
    if (this.#epoch !== null) return;
    if (this.#rules.epochAboveAllAccepted) this.#highestAccepted = Math.max(this.#highestAccepted, acceptedEpoch);
    this.#told.add(id);
    this.decide();
  }

  /** Settles the epoch if a quorum has told; alone for an ensemble of one, or by leave of the oracle. */
  decide(): void {
    if (this.#epoch !== null || !this.#isQuorum(this.#told)) return;
    const next = this.#highestAccepted + 1;
    const { oracle, voters } = this.#membership;
    const isAlone = voters.every((id) => id === this.#id || !this.#told.has(id));
    this.#epoch = isAlone && oracle !== null ? oracle.epochAlone(next, voters, this.#id) : next;
  }

  /** A learner accepted the epoch. @returns false if it knows more than we do: then it must not be counted. */
  ack(id: number, history: History): boolean {
    if (this.isLonger(history) && this.#rules.leaderHasLongestHistory) return false;
    if (history.lastZxid !== -1) this.#acked.add(id);
    return true;
  }

  /** Whether it would win an election from the history that we began with. */
  isLonger({ currentEpoch, lastZxid }: History): boolean {
    const own = this.#own;
    return currentEpoch > own.currentEpoch || (currentEpoch === own.currentEpoch && lastZxid > own.lastZxid);
  }

  get acknowledged(): boolean {
    return this.#isQuorum(this.#acked);
  }

  #isQuorum(ids: ReadonlySet<number>): boolean {
    const membership = this.#membership;
    if (!this.#rules.countOnlyVoters) return ids.size > membership.voters.length >> 1;
    const isIn = (id: number): boolean => ids.has(id);
    return this.#rules.discoverByBothMemberships ? membership.hasQuorum(isIn) : membership.committed.hasQuorum(isIn);
  }
}
