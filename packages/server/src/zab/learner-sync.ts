import { invariant } from "@vivarium/core/base";
import { assertEntryZxid, makeZxid, QuorumPacketType, quorumPacket, type Zxid } from "@vivarium/core/protocol";
import type { LogEntry } from "./committed-log.ts";
import type { LearnerFeed } from "./learner-feed.ts";
import { type LearnerLink, LinkPhase, type SyncKind } from "./learner-link.ts";
import type { LinkOptions } from "./link-io.ts";
import type { Outbox } from "./outbox.ts";
import { newLeaderPacket } from "./packet-content.ts";
import { planSync, planSyncFromDisk, type SyncContext, type SyncPlan } from "./sync-decision.ts";

const CONCURRENT_SYNCS = { snap: 10, diff: 100 };

export interface LearnerSyncOptions
  extends Pick<LinkOptions, "committedLog" | "membership" | "syncFromDisk" | "concurrentSyncs"> {
  readonly epoch: number;
  readonly outbox: Outbox;
  readonly feed: LearnerFeed;
  /** All connected learners. */
  readonly learners: () => Iterable<LearnerLink>;
  /** Whether a quorum has acknowledged NEWLEADER. */
  readonly isEstablished: () => boolean;
}

/**
 * The leader's side of ZAB's synchronization phase. It sends a learner a snapshot, or the missing transactions from the
 * committed log or the transaction log.
 *
 *   leader:  DIFF | TRUNC | SNAP, then PROPOSAL and COMMIT…, then NEWLEADER      learner:  ACK
 *
 * The leader plans the sync and adds the learner to the feed in one step, so the learner misses no transaction in
 * between.
 *
 * @see LearnerHandler.syncFollower
 */
export class LearnerSync {
  readonly #options: LearnerSyncOptions;
  readonly #newLeader: Zxid;

  constructor(options: LearnerSyncOptions) {
    this.#options = options;
    this.#newLeader = makeZxid(options.epoch, 0);
  }

  /**
   * Starts a learner's sync.
   * @returns the reason to disconnect the learner, or null on success
   */
  begin(learner: LearnerLink): string | null {
    const { committedLog, syncFromDisk, outbox } = this.#options;
    const plan = planSync(this.#contextFor(learner));
    if (plan.mode !== "readLog" || !(syncFromDisk ?? true)) return this.#execute(learner, plan);
    const refusal = this.#acquireSlot(learner, "diff");
    if (refusal !== null) return refusal;
    learner.phase = LinkPhase.reading;
    learner.deadlineMs = Number.POSITIVE_INFINITY;
    const { link, zxid: from } = learner;
    outbox.push({ type: "readLog", link, from, through: committedLog.before });
    return null;
  }

  /**
   * Continues a sync after the transaction log was read. `entries` is null if the log cannot serve the learner.
   * @returns the reason to disconnect the learner, or null on success
   */
  logRead(learner: LearnerLink, entries: readonly LogEntry[] | null): string | null {
    return this.#execute(learner, planSyncFromDisk(this.#contextFor(learner), entries ?? []));
  }

  #contextFor({ zxid, extension }: LearnerLink): SyncContext {
    const { epoch, committedLog: log, isEstablished } = this.#options;
    return { learner: zxid, isApache: extension === null, epoch, isEstablished: isEstablished(), log };
  }

  /**
   * Enforces the limit on concurrent syncs. Followers count towards it, but only observers are rejected and must retry,
   * so that observers cannot starve followers.
   */
  #acquireSlot(learner: LearnerLink, kind: SyncKind): string | null {
    const { learners, concurrentSyncs } = this.#options;
    const limit = (concurrentSyncs ?? CONCURRENT_SYNCS)[kind];
    const inProgress = [...learners()].filter((other) => other !== learner && other.sync === kind).length;
    if (!learner.follower && inProgress >= limit) {
      const syncName = kind === "snap" ? "SNAP" : "DIFF";
      return `the limit of ${limit} concurrent ${syncName} syncs is reached: observer ${learner.serverId} must retry`;
    }
    learner.sync = kind;
    return null;
  }

  /** Sends the sync, the outstanding proposals and NEWLEADER. From here on the learner receives every transaction. */
  #execute(learner: LearnerLink, plan: SyncPlan): string | null {
    const refusal = this.#acquireSlot(learner, plan.mode === "diff" || plan.mode === "trunc" ? "diff" : "snap");
    if (refusal !== null) return refusal;
    const { membership, outbox, feed } = this.#options;
    const to = [learner.link];
    for (const { zxid, entry } of this.#sendStart(learner, plan)) {
      assertEntryZxid(entry, zxid, "sent to a learner");
      outbox.send(to, quorumPacket(QuorumPacketType.PROPOSAL, zxid, entry));
      outbox.send(to, quorumPacket(QuorumPacketType.COMMIT, zxid));
    }
    // A learner that joined the feed any later would miss the proposals in between (ZOOKEEPER-882, ZOOKEEPER-962).
    feed.add(learner);
    // NEWLEADER carries the last seen membership, which completes a reconfiguration found in the log (ZOOKEEPER-1324).
    outbox.send(to, newLeaderPacket(this.#newLeader, membership.newLeaderText));
    learner.phase = LinkPhase.syncing;
    learner.reloadsTree = plan.mode === "trunc";
    learner.syncStartMs = outbox.nowMs;
    return null;
  }

  /**
   * Sends DIFF, TRUNC or SNAP.
   * @returns the committed transactions that must follow it
   */
  #sendStart(learner: LearnerLink, plan: SyncPlan): readonly LogEntry[] {
    const { committedLog, outbox } = this.#options;
    const { link } = learner;
    if (plan.mode === "diff" || plan.mode === "trunc") {
      const packet =
        plan.mode === "diff"
          ? quorumPacket(QuorumPacketType.DIFF, committedLog.last)
          : quorumPacket(QuorumPacketType.TRUNC, plan.zxid);
      const end = plan.entries.at(-1)?.zxid ?? (plan.mode === "diff" ? learner.zxid : plan.zxid);
      invariant(end === committedLog.last, "a sync ends at the last committed transaction");
      outbox.send([link], packet);
      return plan.entries;
    }
    const zxid = committedLog.keepAfter;
    outbox.send([link], quorumPacket(QuorumPacketType.SNAP, (plan.mode === "snap" ? plan.zxid : undefined) ?? zxid));
    outbox.push({ type: "sendSnapshot", to: link, zxid });
    return committedLog.after(zxid);
  }

  /**
   * Handles an ACK from a learner that is syncing.
   * @returns whether the learner is now synced
   */
  acked(learner: LearnerLink, zxid: Zxid): boolean {
    // Only the ACK of this epoch's NEWLEADER completes the sync.
    if (zxid !== this.#newLeader) return false;
    learner.phase = LinkPhase.synced;
    learner.sync = null;
    // The learner sends nothing until UPTODATE, which may be waiting for other learners.
    learner.deadlineMs = Number.POSITIVE_INFINITY;
    return true;
  }
}
