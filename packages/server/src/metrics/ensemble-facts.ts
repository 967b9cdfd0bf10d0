/** The state of an ensemble member as metrics, four-letter words and admin commands read it. */
import type { Member } from "@vivarium/core/protocol";

/** What a member of an ensemble says of it. */
export interface EnsembleFacts {
  readonly membership: {
    readonly self: Member;
    readonly members: ReadonlyMap<number, Member>;
    readonly voters: readonly number[];
    readonly text: string;
  };
  /** Whom this server follows, itself if it leads; null while it looks for a leader. */
  readonly leaderId: number | null;
  /** Whom this server learns from: the leader, or a follower that serves observers; itself if it leads, null before it is connected. */
  readonly masterId: number | null;
  /** For how long a learner has been behind what its leader had proposed; 0 for one that keeps up, and for a leader. */
  readonly lagMs: number;
  /** In ticks. */
  readonly initLimit: number;
  readonly syncLimit: number;
  /** Those that learn from this server and are in step; undefined where observers do not come. */
  readonly observers: readonly ObserverLink[] | undefined;
  /** Only where this is the leader. */
  readonly leader: LeaderFigures | undefined;
  readonly repair: RepairFacts;
}

/** Whether a member is still copying its data from its peers. Until it has finished, it neither votes nor serves. */
export interface RepairFacts {
  readonly state: "none" | "repairing" | "joining";
  /** Automatic repairs that count towards `repair.maxAttempts`, including those before a restart. */
  readonly recentAttempts: number;
}

/** The connection of an observer that is in step. */
export interface ObserverLink {
  readonly serverId: number;
  readonly address: string;
  readonly connectedWallMs: number;
  readonly packetsReceived: number;
  readonly packetsSent: number;
  /** Sent, and not taken by its socket yet. */
  readonly queuedBytes: number;
}

/** What a leader knows of its term. */
export interface LeaderFigures {
  /** Connections of learners, however far they are. */
  readonly learners: number;
  /** Told every proposal; those that do not vote included. */
  readonly syncedFollowers: number;
  readonly syncedNonVotingFollowers: number;
  readonly syncedObservers: number;
  /** Syncs of its own clients that are not answered yet. */
  readonly pendingSyncs: number;
  /** In bytes; -1 when there was none. As text: last/min/max. */
  readonly proposalSizes: { readonly last: number; readonly min: number; readonly max: number; toString(): string };
}
