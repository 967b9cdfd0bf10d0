import { assertEntryZxid, QuorumPacketType, quorumPacket, type Zxid } from "@vivarium/core/protocol";
import type { LearnerLink } from "./learner-link.ts";
import type { Link } from "./link-io.ts";
import type { Outbox } from "./outbox.ts";
import { commitAndActivate, informAndActivate } from "./packet-content.ts";
import type { Proposals } from "./proposals.ts";

/**
 * Broadcasts transactions to learners: PROPOSAL and COMMIT to followers, INFORM to observers.
 *
 * A newly added follower first receives the outstanding proposals, so there is no gap between its sync and the next
 * transaction.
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
    this.#followers = [...this.#followers, learner];
    this.#toFollowers = [...this.#toFollowers, link];
  }

  remove({ link }: LearnerLink): void {
    this.#followers = this.#followers.filter((other) => other.link !== link);
    this.#toFollowers = this.#toFollowers.filter((other) => other !== link);
    this.#toObservers = this.#toObservers.filter((other) => other !== link);
  }

  propose(zxid: Zxid, entry: Uint8Array): void {
    if (this.#followers.length === 0) return;
    this.#outbox.send(this.#toFollowers, quorumPacket(QuorumPacketType.PROPOSAL, zxid, entry));
    for (const learner of this.#followers) learner.proposed(zxid, this.#outbox.nowMs);
  }

  commit(zxid: Zxid, entry: Uint8Array): void {
    if (this.#toFollowers.length > 0) {
      this.#outbox.send(this.#toFollowers, quorumPacket(QuorumPacketType.COMMIT, zxid));
    }
    if (this.#toObservers.length > 0) {
      this.#outbox.send(this.#toObservers, quorumPacket(QuorumPacketType.INFORM, zxid, entry));
    }
  }

  /** Like `commit`, for a reconfiguration. `leader` is the designated leader of the new membership. */
  commitMembership(zxid: Zxid, entry: Uint8Array, leader: number): void {
    if (this.#toFollowers.length > 0) this.#outbox.send(this.#toFollowers, commitAndActivate(zxid, leader));
    if (this.#toObservers.length > 0) this.#outbox.send(this.#toObservers, informAndActivate(zxid, leader, entry));
  }
}
