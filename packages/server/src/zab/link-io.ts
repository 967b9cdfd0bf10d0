/** Options, inputs and outputs shared by the servers that have learners: the leader and observer masters. */

import type { BorrowedBytes } from "@vivarium/core/jute";
import type { BorrowedPacket, CommonPoint, QuorumPacket, Zxid } from "@vivarium/core/protocol";
import type { CommittedLog, LogEntry } from "./committed-log.ts";
import type { Membership } from "./membership.ts";

/** Identifies a learner's connection. The driver assigns the number and never reuses it. */
export type Link = number;

export interface LinkOptions {
  /**
   * The secret from which session passwords are derived. It is sent in LEADERINFO to every admitted Vivarium learner.
   */
  readonly sessionSecret?: string | undefined;
  readonly id: number;
  /** The `Capability` bits that this server announces. Default: all of this version. */
  readonly capabilities?: number;
  readonly membership: Membership;
  readonly tickTimeMs: number;
  /** The timeout, in ticks, for each of these waits: FOLLOWERINFO, ACKEPOCH, and progress of the sync. */
  readonly initLimit: number;
  /** The setting of that name. Default: 64 KiB. */
  readonly syncMinBytesPerSecond?: number;
  /** Returns the approximate size of a snapshot, which a learner has to load after TRUNC. Default: 0. */
  readonly snapshotBytes?: () => number;
  /** The timeout, in ticks, for a learner's next packet and for the ACK of a proposal. */
  readonly syncLimit: number;
  /**
   * The recently committed transactions in memory, shared by the successive roles of one server. When a role starts,
   * this log ends at the last logged zxid.
   */
  readonly committedLog: CommittedLog;
  /** Whether learners that are too far behind for the committed log may be synced from the transaction log. */
  readonly syncFromDisk?: boolean;
  /** The number of concurrent SNAP and DIFF syncs at which observers are rejected. Defaults: 10 and 100. */
  readonly concurrentSyncs?: { readonly snap: number; readonly diff: number };
}

/** How many learners a server has. */
export interface LearnerCounts {
  /** Learner connections in any phase. */
  readonly learners: number;
  /** Learners that receive every PROPOSAL, including non-voting followers. */
  readonly syncedFollowers: number;
  readonly syncedNonVotingFollowers: number;
  readonly syncedObservers: number;
  /** The number of SNAP syncs and DIFF syncs in progress. */
  readonly snapSyncsInProgress: number;
  readonly diffSyncsInProgress: number;
}

/** The state of one learner, for flow control. */
export interface LearnerStatus {
  /** Whether the learner receives proposals before they are committed. */
  readonly isFollower: boolean;
  readonly isVoter: boolean;
  /**
   * Whether the learner is an Apache server that is syncing. Such a server neither reads nor reports
   * progress while it stores the sync.
   */
  readonly maySyncSilently: boolean;
  /** Whether the learner has not yet processed its sync and the transactions that were queued behind it. */
  readonly isSyncing: boolean;
}

export type LinkInput =
  | { readonly type: "connected"; readonly link: Link }
  | { readonly type: "packet"; readonly link: Link; readonly packet: BorrowedPacket }
  /** Consecutive REQUEST packets, as one input. */
  | { readonly type: "requests"; readonly link: Link; readonly packets: readonly BorrowedPacket[] }
  /** Precedes FOLLOWERINFO or OBSERVERINFO if that packet reports where the learner's history ends. */
  | { readonly type: "commonPoint"; readonly link: Link; readonly point: CommonPoint | null }
  | { readonly type: "disconnected"; readonly link: Link }
  /**
   * Response to `readLog`. `entries` is null if the log does not go back far enough, or if a snapshot would be cheaper.
   */
  | { readonly type: "logRead"; readonly link: Link; readonly entries: readonly LogEntry[] | null }
  /** The snapshot requested by `sendSnapshot` has been sent. */
  | { readonly type: "snapshotSent"; readonly link: Link }
  /** The learner has read `bytes` more of its sync: up to NEWLEADER, or up to UPTODATE once that has been sent. */
  | { readonly type: "syncProgress"; readonly link: Link; readonly bytes: number }
  /** Response to `revalidate`. */
  | {
      readonly type: "revalidated";
      readonly link: Link;
      readonly sessionId: bigint;
      readonly valid: boolean;
      /** That of the transaction which records the resumption. Default -1. */
      readonly zxid?: Zxid;
    }
  /** This server is in a long operation. It sends PING to its learners without checking their timeouts. */
  | { readonly type: "busy" }
  /** `deadlineMs` has been reached. */
  | { readonly type: "tick" };

export type LinkOutput =
  /** Everything sent to a link is one ordered stream, snapshots included. */
  | { readonly type: "send"; readonly to: readonly Link[]; readonly packet: QuorumPacket }
  /**
   * Stream a snapshot of the tree at `zxid`, after the SNAP packet. The snapshot may be fuzzy and include later
   * transactions.
   */
  | { readonly type: "sendSnapshot"; readonly to: Link; readonly zxid: Zxid }
  /** Read the transaction log from the last entry at or before `from`, up to and including `through`. */
  | { readonly type: "readLog"; readonly link: Link; readonly from: Zxid; readonly through: Zxid }
  | { readonly type: "close"; readonly link: Link; readonly reason: string }
  /** Like `close`, and log an error: an operator must inspect that server's data. */
  | { readonly type: "refuse"; readonly link: Link; readonly reason: string }
  /**
   * A client request forwarded by a learner. The leader proposes it or handles it as `sync`. An observer master
   * forwards it.
   */
  | { readonly type: "request"; readonly link: Link; readonly serverId: number; readonly packet: BorrowedPacket }
  /** The sessions that were active on a learner. Decode `data` with `readSessionTouches`. */
  | { readonly type: "touch"; readonly link: Link; readonly serverId: number; readonly data: BorrowedBytes | null }
  | {
      readonly type: "revalidate";
      /** Whether the learner has `Capability.earlyResumptions`. */
      readonly acceptsEarlyReply: boolean;
      readonly link: Link;
      readonly serverId: number;
      readonly sessionId: bigint;
      readonly timeOut: number;
    };
