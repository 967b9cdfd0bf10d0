import { invariant } from "@vivarium/core/base";
import { assertEntryZxid, QuorumPacketType, quorumPacket, type Zxid } from "@vivarium/core/protocol";
import type { LearnerLink } from "./learner-link.ts";
import type { Link } from "./link-io.ts";
import type { Outbox } from "./outbox.ts";
import { commitAndActivate, informAndActivate } from "./packet-content.ts";
import type { Proposals } from "./proposals.ts";

/**
 * A cumulative COMMIT ends at this many transactions or bytes. A follower applies them without a pause, so these limits
 * bound the time for which it does not serve its clients.
 */
const MAX_COMMIT_COUNT = 64;
const MAX_COMMIT_BYTES = 16 << 10;

/**
 * Broadcasts transactions to learners: PROPOSAL and COMMIT to followers, INFORM to observers.
 *
 * A newly added follower first receives the outstanding proposals, so there is no gap between its sync and the next
 * transaction.
 *
 * A follower with `Capability.cumulativePackets` receives one COMMIT for a batch of transactions. Other followers receive
 * one for each. A follower that is known to commit the batch early receives none.
 *
 * @see Leader.startForwarding
 */
export class LearnerFeed {
  readonly #outbox: Outbox;
  readonly #proposals: Proposals;
  #followers: readonly LearnerLink[] = [];
  /**
   * The links of the followers and of the observers. These arrays are replaced instead of modified, because outputs
   * keep references to them.
   */
  #toFollowers: readonly Link[] = [];
  #toObservers: readonly Link[] = [];
  /** The followers that receive a cumulative COMMIT, and the links of the others. */
  #cumulative: readonly LearnerLink[] = [];
  #toIndividual: readonly Link[] = [];
  /** The committed transactions that no cumulative COMMIT has covered yet. */
  readonly #batch = { count: 0, bytes: 0, lastZxid: -1 };

  constructor(outbox: Outbox, proposals: Proposals) {
    this.#outbox = outbox;
    this.#proposals = proposals;
  }

  get followers(): readonly LearnerLink[] {
    return this.#followers;
  }

  get observerCount(): number {
    return this.#toObservers.length;
  }

  add(learner: LearnerLink): void {
    const { link } = learner;
    if (!learner.follower) {
      this.#toObservers = [...this.#toObservers, link];
      return;
    }
    for (const { zxid, entry } of this.#proposals) {
      assertEntryZxid(entry, zxid, "sent to a learner");
      this.#outbox.send([link], quorumPacket(QuorumPacketType.PROPOSAL, zxid, entry));
      learner.proposed(zxid, this.#outbox.nowMs);
    }
    this.#setFollowers([...this.#followers, learner]);
  }

  #setFollowers(followers: readonly LearnerLink[]): void {
    invariant(this.#batch.count === 0, "the followers do not change within a batch of commits");
    this.#followers = followers;
    this.#toFollowers = followers.map(({ link }) => link);
    this.#cumulative = followers.filter(({ isCumulative }) => isCumulative);
    this.#toIndividual = followers.filter(({ isCumulative }) => !isCumulative).map(({ link }) => link);
  }

  remove({ link }: LearnerLink): void {
    this.#setFollowers(this.#followers.filter((other) => other.link !== link));
    this.#toObservers = this.#toObservers.filter((other) => other !== link);
  }

  propose(zxid: Zxid, entry: Uint8Array): void {
    if (this.#followers.length === 0) return;
    this.#outbox.send(this.#toFollowers, quorumPacket(QuorumPacketType.PROPOSAL, zxid, entry));
    for (const learner of this.#followers) learner.proposed(zxid, this.#outbox.nowMs);
  }

  /** Announces a committed transaction. A leader must call `flushCommits` before its step ends. */
  commit(zxid: Zxid, entry: Uint8Array): void {
    if (this.#toIndividual.length > 0) {
      this.#outbox.send(this.#toIndividual, quorumPacket(QuorumPacketType.COMMIT, zxid));
    }
    if (this.#toObservers.length > 0) {
      this.#outbox.send(this.#toObservers, quorumPacket(QuorumPacketType.INFORM, zxid, entry));
    }
    if (this.#cumulative.length === 0) return;
    const batch = this.#batch;
    batch.count++;
    batch.bytes += entry.length;
    batch.lastZxid = zxid;
    if (batch.count === MAX_COMMIT_COUNT || batch.bytes >= MAX_COMMIT_BYTES) this.flushCommits();
  }

  /** Sends the cumulative COMMIT, if one is due. Call this before any packet that must follow the commits. */
  flushCommits(): void {
    const batch = this.#batch;
    if (batch.count === 0) return;
    batch.count = 0;
    batch.bytes = 0;
    const to = this.#cumulative.filter((follower) => !follower.commitsEarly(batch.lastZxid)).map(({ link }) => link);
    if (to.length > 0) this.#outbox.send(to, quorumPacket(QuorumPacketType.COMMIT, batch.lastZxid));
  }

  /** Like `commit`, for a reconfiguration. `leader` is the designated leader of the new membership. */
  commitMembership(zxid: Zxid, entry: Uint8Array, leader: number): void {
    this.flushCommits();
    if (this.#toFollowers.length > 0) this.#outbox.send(this.#toFollowers, commitAndActivate(zxid, leader));
    if (this.#toObservers.length > 0) this.#outbox.send(this.#toObservers, informAndActivate(zxid, leader, entry));
  }
}
