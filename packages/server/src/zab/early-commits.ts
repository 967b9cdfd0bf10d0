import {
  Capability,
  hasCapability,
  OWN_CAPABILITIES,
  QuorumPacketType,
  quorumPacket,
  type Zxid,
} from "@vivarium/core/protocol";
import { type LearnerLink, LinkPhase } from "./learner-link.ts";
import type { Link, LinkOptions } from "./link-io.ts";
import type { Outbox } from "./outbox.ts";
import { memberIdOf } from "./repair-sync.ts";

/**
 * How long a joining server waits for the other followers' ACKs. It covers a round trip between regions and a slow fsync,
 * and adds to the pause in writes if those followers hang.
 */
const JOIN_WAIT_TICKS = 1 / 4;

interface Joiner {
  /** The last transaction that the server may have committed early, or -1. */
  readonly zxid: Zxid;
  readonly deadlineMs: number;
  admit(): void;
}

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
  /** The servers that wait for LEADERINFO, because a sync could remove what they have committed. */
  readonly #joiners = new Map<LearnerLink, Joiner>();

  constructor(options: LinkOptions, outbox: Outbox) {
    this.#options = options;
    this.#outbox = outbox;
  }

  /** Sends DURABLE to the followers that may commit early. The leader's log must be durable up to `zxid`. */
  announce(zxid: Zxid, followers: readonly LearnerLink[]): void {
    const { membership, capabilities = OWN_CAPABILITIES } = this.#options;
    if ((capabilities & Capability.earlyCommits) === 0) return;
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

  /**
   * Calls `admit` once the leader has committed everything that a joining server may have committed early. If that takes
   * too long, the server becomes {@link overdueJoiner}.
   *
   * @param hasOtherFollowers whether any follower receives the proposals
   */
  admitWhenCommitted(learner: LearnerLink, hasOtherFollowers: boolean, admit: () => void): void {
    // A server that has been restarted as Apache ZooKeeper reports no history here.
    const lastZxid = learner.extension?.history?.lastZxid ?? Number.POSITIVE_INFINITY;
    const zxid = Math.min(lastZxid, this.#announced.get(memberIdOf(learner.serverId)) ?? -1);
    const waitMs = hasOtherFollowers ? JOIN_WAIT_TICKS * this.#options.tickTimeMs : 0;
    this.#joiners.set(learner, { zxid, deadlineMs: this.#outbox.nowMs + waitMs, admit });
    this.admitJoiners();
  }

  /** Call this after the leader has committed. */
  admitJoiners(): void {
    for (const [learner, { zxid, admit }] of this.#joiners) {
      if (zxid > this.#options.committedLog.last) continue;
      this.#joiners.delete(learner);
      // The common point may have been looked up before the leader had committed that transaction.
      const point = learner.commonPoint;
      if (point !== null && point.zxid < zxid) learner.commonPoint = { ...point, isLast: false };
      admit();
    }
  }

  disconnected(learner: LearnerLink): void {
    this.#joiners.delete(learner);
  }

  /** When the first joining server has waited long enough; Infinity if none waits. */
  get deadlineMs(): number {
    let firstMs = Number.POSITIVE_INFINITY;
    for (const { deadlineMs } of this.#joiners.values()) firstMs = Math.min(firstMs, deadlineMs);
    return firstMs;
  }

  /** The ID of a member that has waited in vain, if any. Only a new leader can sync it, so this one must step down. */
  get overdueJoiner(): number | undefined {
    const overdue = [...this.#joiners].find(([, { deadlineMs }]) => deadlineMs <= this.#outbox.nowMs);
    return overdue && memberIdOf(overdue[0].serverId);
  }
}
