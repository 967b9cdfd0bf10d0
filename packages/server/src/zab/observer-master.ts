import { invariant } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  type ClusterId,
  copyOfPacket,
  makeZxid,
  type QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  type Zxid,
  zxidCounter,
} from "@vivarium/core/protocol";
import { type Admission, identityRefusal } from "./admission.ts";
import type { CommittedEntry } from "./learner-io.ts";
import { LinkPhase } from "./learner-link.ts";
import { type ConnectedLearners, LearnerLinks } from "./learner-links.ts";
import type { Link, LinkInput, LinkOptions, LinkOutput } from "./link-io.ts";
import { Proposals } from "./proposals.ts";

export interface ObserverMasterOptions extends LinkOptions {
  /** The leader's epoch, which is this server's currentEpoch. */
  readonly epoch: number;
  /** Returns this server's cluster ID, which may be confirmed during the term. Default: no ID. */
  readonly clusterId?: () => ClusterId | null;
}

export type ObserverMasterInput =
  | LinkInput
  /**
   * This transaction is in the committed log, but the tree may not have applied it yet. The rest of that log follows at
   * once.
   */
  | (Omit<CommittedEntry, "type"> & { readonly type: "committed" })
  /** The leader has answered a sync request that arrived on this link. */
  | { readonly type: "synced"; readonly link: Link };

/** Admits every observer that is not known to belong to another cluster. The observer compares the histories itself. */
function observersOnly(clusterId: () => ClusterId | null): Admission {
  return {
    isEstablished: true,
    get clusterId() {
      return clusterId();
    },
    onLearnerInfo(learner) {
      const { serverId, follower, extension } = learner;
      if (follower) throw new ProtocolError(`server ${serverId} is not an observer: it must connect to the leader`);
      const reason = identityRefusal(clusterId(), learner, extension?.history?.lastZxid ?? -1);
      return reason === null ? null : { reason, isFinal: true };
    },
    shouldYieldTo: () => false,
    onAckEpoch(learner, { lastZxid }) {
      const reason = identityRefusal(clusterId(), learner, lastZxid);
      return reason === null ? null : `server ${learner.serverId} ${reason}`;
    },
  };
}

/**
 * Lets a follower serve observers, to take load off the leader. It syncs them from the follower's history, sends them
 * committed transactions, and forwards their requests.
 *
 *   leader ─ PROPOSAL, COMMIT ─► Learner ─ committed ─► ObserverMaster ─ INFORM ─► observers
 *          ◄─ REQUEST, REVALIDATE, session heartbeats ────────────────────────────────┘
 *
 * It takes no part in quorums: observers do not vote, and it sends only committed transactions. When the follower's
 * term ends, the observers connect to another observer master.
 *
 * @see Apache's ObserverMaster
 */
export class ObserverMaster {
  readonly #options: ObserverMasterOptions;
  readonly #links: LearnerLinks;
  /**
   * Deferred ACKEPOCH packets of observers that are ahead of this follower. They are processed once the follower has
   * caught up.
   */
  #deferred: { readonly link: Link; readonly packet: QuorumPacket }[] = [];
  #nextHalfTickMs = Number.NEGATIVE_INFINITY;

  constructor(options: ObserverMasterOptions) {
    const { membership, committedLog, epoch, clusterId = () => null } = options;
    this.#options = options;
    this.#links = new LearnerLinks(options, new Proposals(membership), observersOnly(clusterId));
    this.#links.announceEpoch(epoch);
    this.#links.syncAll();
    this.#links.activateAll();
    committedLog.keepAfter = committedLog.last;
  }

  get learners(): ConnectedLearners {
    return this.#links;
  }

  get deadlineMs(): number {
    return this.#nextHalfTickMs;
  }

  step(input: ObserverMasterInput, nowMs: number): LinkOutput[] {
    const outputs: LinkOutput[] = [];
    this.#links.begin(outputs, nowMs);
    this.#handle(input, nowMs);
    return outputs;
  }

  #handle(input: ObserverMasterInput, nowMs: number): void {
    const links = this.#links;
    switch (input.type) {
      case "packet":
        return this.#packet(input);
      case "disconnected":
        return links.disconnected(input.link);
      case "committed":
        return this.#committed(input);
      case "synced":
        return links.send(input.link, quorumPacket(QuorumPacketType.SYNC, 0));
      case "busy":
        // The long step may be the one that prepares a snapshot, and a PING must not come between SNAP and its data.
        return links.ping(this.#last, LinkPhase.synced);
      case "tick":
        return this.#tick(nowMs);
      default:
        return links.handle(input);
    }
  }

  get #last(): Zxid {
    return this.#options.committedLog.last;
  }

  #packet(from: { readonly link: Link; readonly packet: BorrowedPacket }): void {
    const { packet, link } = from;
    if (packet.type !== QuorumPacketType.ACKEPOCH || !this.#isAhead(packet.zxid)) {
      return this.#links.packet(link, packet);
    }
    this.#deferred.push({ link, packet: copyOfPacket(packet) });
  }

  /**
   * Whether an observer's last zxid is ahead of this follower's. Syncing it now would truncate committed transactions
   * that this follower is about to receive.
   */
  #isAhead(zxid: Zxid): boolean {
    return zxid > Math.max(this.#last, makeZxid(this.#options.epoch, 0)) && zxidCounter(zxid) > 0;
  }

  #committed({ zxid, entry, designatedLeader }: Omit<CommittedEntry, "type">): void {
    const { committedLog } = this.#options;
    invariant(
      zxid <= committedLog.last,
      "a committed transaction is added to the committed log before it is sent to observers",
    );
    committedLog.keepAfter = zxid;
    const { feed } = this.#links;
    if (designatedLeader === undefined) feed.commit(zxid, entry);
    else feed.commitMembership(zxid, entry, designatedLeader);
    // A sync ends at the end of the committed log. If it started within a batch of commits, the observer would receive
    // the rest of the batch twice.
    if (this.#deferred.length === 0 || zxid !== committedLog.last) return;
    for (const early of this.#deferred.splice(0)) this.#packet(early);
  }

  #tick(nowMs: number): void {
    if (nowMs < this.#nextHalfTickMs) return;
    this.#nextHalfTickMs = nowMs + this.#options.tickTimeMs / 2;
    this.#links.closeTimedOut();
    this.#links.announceClusterId();
    this.#links.ping(this.#last);
  }
}
