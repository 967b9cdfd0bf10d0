/** What goes in and out, as data, where a server has learners: a leader, or a follower that serves observers. */
import type { DetectorChoice } from "@vivarium/core/failure-detector";
import type { CommonPoint, QuorumPacket, Zxid } from "@vivarium/core/protocol";
import type { CommittedLog, LogEntry } from "./committed-log.ts";
import type { Membership } from "./membership.ts";

/** A connection of a learner: the driver's number, never used twice. */
export type Link = number;

export interface LinkOptions {
  /** Sent to every admitted Vivarium learner in LEADERINFO. */
  readonly sessionSecret?: string | undefined;
  readonly id: number;
  readonly membership: Membership;
  readonly tickTimeMs: number;
  /** In ticks: for discovery, for the epoch's acknowledgement and for NEWLEADER's, each. */
  readonly initLimit: number;
  /** In ticks: silence of a learner, and a proposal without answer. */
  readonly syncLimit: number;
  /** May give up a silent learner before syncLimit, once clients are served. */
  readonly learnerDetector?: DetectorChoice | undefined;
  /** Shared by all roles of one server, in turn; its last zxid is the last in the log when a role begins. */
  readonly committedLog: CommittedLog;
  /** Whether learners too old for the committed log may be served from the log on disk. */
  readonly syncFromDisk?: boolean;
  /** How many learners at a time may be sent a snapshot or a difference before observers are sent away; default 10 and 100. */
  readonly concurrentSyncs?: { readonly snap: number; readonly diff: number };
}

/** How many learners a server has. */
export interface LearnerCounts {
  /** Connections, however far they are. */
  readonly learners: number;
  /** Told every proposal; those that do not vote included. */
  readonly syncedFollowers: number;
  readonly syncedNonVotingFollowers: number;
  readonly syncedObservers: number;
  /** Learners that are being brought into step: by a whole snapshot, and by what they lack. */
  readonly snapshotsUnderWay: number;
  readonly differencesUnderWay: number;
}

/** The state of one learner, for flow control. */
export interface LearnerStatus {
  /** It is sent proposals before they are committed. */
  readonly isFollower: boolean;
  readonly isVoter: boolean;
  /**
   * It stores a sync and cannot report progress meanwhile, because it is an Apache or older Vivarium server.
   * It reads nothing during that time.
   */
  readonly maySyncSilently: boolean;
}

export type LinkInput =
  | { readonly type: "connected"; readonly link: Link }
  | { readonly type: "packet"; readonly link: Link; readonly packet: QuorumPacket }
  /** Comes before FOLLOWERINFO or OBSERVERINFO, if the learner says there where its history ends. */
  | { readonly type: "commonPoint"; readonly link: Link; readonly point: CommonPoint | null }
  | { readonly type: "disconnected"; readonly link: Link }
  /** Answer to `readLog`. Null: the log does not go back that far, or is too long to be worth it. */
  | { readonly type: "logRead"; readonly link: Link; readonly entries: readonly LogEntry[] | null }
  /** The stream that `sendSnapshot` asked for is sent. */
  | { readonly type: "snapshotSent"; readonly link: Link }
  /** Answer to `revalidate`. */
  | {
      readonly type: "revalidated";
      readonly link: Link;
      readonly sessionId: bigint;
      readonly valid: boolean;
    }
  /** This server is in the middle of a step that takes long: learners are to hear of it, and nobody is judged. */
  | { readonly type: "busy" }
  /** `deadlineMs` has come. */
  | { readonly type: "tick" };

export type LinkOutput =
  /** Everything sent to a link is one ordered stream, snapshots included. */
  | { readonly type: "send"; readonly to: readonly Link[]; readonly packet: QuorumPacket }
  /** Stream the tree, which stands at `zxid` (or is read while it goes on from there); SNAP went before. */
  | { readonly type: "sendSnapshot"; readonly to: Link; readonly zxid: Zxid }
  /** Read the log on disk from the last entry that is not after `from`, up to and including `through`. */
  | { readonly type: "readLog"; readonly link: Link; readonly from: Zxid; readonly through: Zxid }
  | { readonly type: "close"; readonly link: Link; readonly reason: string }
  /** The same with a line at level error: somebody must look at the data of that server, and soon. */
  | { readonly type: "refuse"; readonly link: Link; readonly reason: string }
  /** A learner's client asks something: prepare and propose it, or `sync` it; or pass it on to the leader. */
  | { readonly type: "request"; readonly link: Link; readonly serverId: number; readonly packet: QuorumPacket }
  /** Sessions that showed signs of life: `readSessionTouches`. */
  | { readonly type: "touch"; readonly link: Link; readonly serverId: number; readonly data: Uint8Array | null }
  | {
      readonly type: "revalidate";
      readonly link: Link;
      readonly serverId: number;
      readonly sessionId: bigint;
      readonly timeOut: number;
    };
