import type { History } from "./foreign-history.ts";
import type { Membership } from "./membership.ts";

/**
 * The leader's side of ZAB's discovery phase. It chooses an epoch above every epoch that a quorum has accepted, and
 * checks that no member of that quorum has a more recent history than the leader.
 *
 * A quorum that has accepted the new epoch rejects leaders of older epochs. Every committed transaction is known to at
 * least one member of that quorum, and therefore to the leader.
 *
 * During a reconfiguration, discovery needs a quorum of both memberships. Otherwise two leaders could each use one
 * membership and choose the same epoch. Apache uses only the active membership.
 *
 * @see Leader.getEpochToPropose, Leader.waitForEpochAck
 */
export class Discovery {
  readonly #id: number;
  readonly #ownHistory: History;
  readonly #membership: Membership;
  readonly #reportedServers: Set<number>;
  readonly #ackedServers: Set<number>;
  #highestAccepted: number;
  #epoch: number | null = null;

  constructor(id: number, ownHistory: History & { acceptedEpoch: number }, membership: Membership) {
    this.#id = id;
    this.#ownHistory = ownHistory;
    this.#membership = membership;
    this.#reportedServers = new Set([id]);
    this.#ackedServers = new Set([id]);
    this.#highestAccepted = ownHistory.acceptedEpoch;
  }

  /** The new epoch, or null until a quorum has reported its accepted epochs. */
  get epoch(): number | null {
    return this.#epoch;
  }

  /**
   * Records the acceptedEpoch from a learner's FOLLOWERINFO or OBSERVERINFO. An observer raises the new epoch but does
   * not count towards the quorum. An observer that votes in the proposed membership does count there. Otherwise a
   * reconfiguration found in the log could not be completed.
   */
  recordAcceptedEpoch(id: number, acceptedEpoch: number): void {
    if (this.#epoch !== null) return;
    // The new epoch is above every reported one, not only above the leader's (ZOOKEEPER-1343).
    this.#highestAccepted = Math.max(this.#highestAccepted, acceptedEpoch);
    this.#reportedServers.add(id);
    this.decide();
  }

  /**
   * Chooses the epoch if a quorum has reported. The leader alone is a quorum in an ensemble of one, or if the oracle
   * permits it.
   */
  decide(): void {
    if (this.#epoch !== null || !this.#isQuorum(this.#reportedServers)) return;
    const next = this.#highestAccepted + 1;
    const { oracle, voters } = this.#membership;
    const isAlone = voters.every((id) => id === this.#id || !this.#reportedServers.has(id));
    this.#epoch = isAlone && oracle !== null ? oracle.epochAlone(next, voters, this.#id) : next;
  }

  /**
   * Records a learner's ACKEPOCH.
   * @returns false if the learner's history is more recent than the leader's, in which case it is not counted
   */
  ack(id: number, history: History): boolean {
    if (this.isMoreRecent(history)) return false;
    if (history.lastZxid !== -1) this.#ackedServers.add(id);
    return true;
  }

  /** Whether this history would win an election against the leader's initial history. */
  isMoreRecent({ currentEpoch, lastZxid }: History): boolean {
    const ownHistory = this.#ownHistory;
    return (
      currentEpoch > ownHistory.currentEpoch ||
      (currentEpoch === ownHistory.currentEpoch && lastZxid > ownHistory.lastZxid)
    );
  }

  /** Whether a server's ACKEPOCH has been counted. */
  hasAcknowledged(id: number): boolean {
    return this.#ackedServers.has(id);
  }

  get acknowledged(): boolean {
    return this.#isQuorum(this.#ackedServers);
  }

  /** Only voters count (ZOOKEEPER-2959). */
  #isQuorum(ids: ReadonlySet<number>): boolean {
    return this.#membership.hasQuorum((id) => ids.has(id));
  }
}
