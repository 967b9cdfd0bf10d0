import { Capability, hasCapability, QuorumPacketType, quorumPacket, type Zxid } from "@vivarium/core/protocol";
import { type LearnerLink, LinkPhase } from "./learner-link.ts";
import type { Link, LinkOptions } from "./link-io.ts";
import type { Outbox } from "./outbox.ts";
import { memberIdOf } from "./repair-sync.ts";

/**
 * The leader's side of early commits. A proposal that is durable on the leader and on a follower that forms a quorum
 * with it is decided. So the leader tells such followers how far its log is durable, and they need not wait for COMMIT.
 *
 * A follower can then be ahead of the leader's commits, and no sync may take those transactions from it.
 * See docs/internals/early-commits.md.
 */
export class EarlyCommits {
  readonly #options: LinkOptions;
  readonly #outbox: Outbox;
  /** By server ID: the last zxid sent in DURABLE during this term. It outlives the connection. */
  readonly #announced = new Map<number, Zxid>();

  constructor(options: LinkOptions, outbox: Outbox) {
    this.#options = options;
    this.#outbox = outbox;
  }

  /** Sends DURABLE to the followers that may commit early. The leader's log must be durable up to `zxid`. */
  announce(zxid: Zxid, followers: readonly LearnerLink[]): void {
    const { membership } = this.#options;
    if (membership.proposed !== null || membership.oracle !== null) return;
    const to: Link[] = [];
    for (const follower of followers) {
      if (!this.#mayCommitEarly(follower)) continue;
      this.#announced.set(follower.serverId, zxid);
      follower.announcedDurable = zxid;
      to.push(follower.link);
    }
    if (to.length > 0) this.#outbox.send(to, quorumPacket(QuorumPacketType.DURABLE, zxid));
  }

  #mayCommitEarly({ serverId, phase, isCumulative, extension }: LearnerLink): boolean {
    const { id: ownId, membership } = this.#options;
    if (phase !== LinkPhase.active || !isCumulative || !hasCapability(extension, Capability.earlyCommits)) return false;
    return membership.hasQuorum((id) => id === ownId || id === serverId);
  }

  /** The last transaction that a joining server may have committed early in this term, whatever its role is now; or -1. */
  lastPossibleCommit({ serverId, extension }: LearnerLink): Zxid {
    // A server that has been restarted as Apache ZooKeeper reports no history here.
    const lastZxid = extension?.history?.lastZxid ?? Number.POSITIVE_INFINITY;
    return Math.min(lastZxid, this.#announced.get(memberIdOf(serverId)) ?? -1);
  }
}
