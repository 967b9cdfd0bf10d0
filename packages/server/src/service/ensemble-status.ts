import type { Member } from "@vivarium/core/protocol";

/** The state of an ensemble member, for metrics, four-letter words and admin commands. */
export interface EnsembleStatus {
  readonly membership: {
    readonly self: Member;
    readonly members: ReadonlyMap<number, Member>;
    readonly voters: readonly number[];
    readonly text: string;
  };
  /** The voters that must still answer before this server is ready; see `admin.reachabilityTimeoutMs`. */
  readonly awaitedVoters?: readonly number[];
  /** The voters that have not answered since this server started; undefined if this server does not probe them. */
  readonly unreachedVoters?: readonly number[] | undefined;
  /** The version of the membership that this server would restart with. */
  readonly storedConfigVersion: number;
  /** The leader's server ID, which may be this server's; null during an election. */
  readonly leaderId: number | null;
  /**
   * The server that this one replicates from: the leader, or a follower that serves observers. A leader reports its own
   * ID. Null until connected.
   */
  readonly masterId: number | null;
  /** How long this learner has been behind the leader's proposals; 0 if it is caught up or is the leader. */
  readonly lagMs: number;
  /** Whether the short timeouts of `fastFailover` apply. */
  readonly hasShortTimeouts: boolean;
  /** The settings `initLimit` and `syncLimit`, in ticks. */
  readonly initLimit: number;
  readonly syncLimit: number;
  /** The synced observers that replicate from this server; undefined if it does not serve observers. */
  readonly observers: readonly ObserverLink[] | undefined;
  /** The leader's statistics; undefined unless this server is the leader. */
  readonly leader: LeaderMetrics | undefined;
  readonly repair: RepairStatus;
}

/** Whether a member is still copying its data from its peers. Until it has finished, it neither votes nor serves. */
export interface RepairStatus {
  readonly state: "none" | "repairing" | "joining";
  /** Automatic repairs that count towards `repair.maxAttempts`, including those before a restart. */
  readonly recentAttempts: number;
}

/** The connection of a synced observer. */
export interface ObserverLink {
  readonly serverId: number;
  readonly address: string;
  readonly connectedWallMs: number;
  readonly packetsReceived: number;
  readonly packetsSent: number;
  /** Bytes written to the socket but not yet sent. */
  readonly queuedBytes: number;
}

/** The state of a leader's current term. */
export interface LeaderMetrics {
  /** Connected learners, whether synced or not. */
  readonly learners: number;
  /** Followers that receive every proposal, including non-voting ones. */
  readonly syncedFollowers: number;
  readonly syncedNonVotingFollowers: number;
  readonly syncedObservers: number;
  /** Unanswered sync requests of the leader's own clients. */
  readonly pendingSyncs: number;
  /** The sizes of this leader's proposals in bytes; -1 before the first proposal. `toString` returns last/min/max. */
  readonly proposalSizes: { readonly last: number; readonly min: number; readonly max: number; toString(): string };
}
