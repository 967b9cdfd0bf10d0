/** The state and operations that QuorumPeer provides to a leader or learner term. */

import type { ClusterId, Role, Zxid } from "@vivarium/core/protocol";
import type { LogThrottle } from "@vivarium/core/runtime";
import type { ServerConfig } from "../../config/index.ts";
import type { PacketStream, QuorumListener } from "../../quorum-transport/index.ts";
import type {
  Database,
  DiskMonitor,
  LeaderMetrics,
  ListeningTime,
  ObserverLink,
  ServerEnvironment,
  ServerStats,
  SessionIds,
  SessionPolicy,
  SessionSecret,
  ZooKeeperServer,
} from "../../service/index.ts";
import type { DamagedDataError } from "../../storage/index.ts";
import type {
  CommittedLog,
  History,
  LeaderWait,
  LearnerWait,
  LogEntry,
  Membership,
  Rules,
  Vote,
} from "../../zab/index.ts";
import type { HistoryMarks } from "../integrity/history-marks.ts";
import type { MemberIdentity } from "../integrity/member-identity.ts";
import type { MemberRepair } from "../integrity/member-repair.ts";
import type { ForwardedCxids } from "../learner/forwarded-cxids.ts";
import type { MembershipApplier } from "../membership/membership-applier.ts";
import type { ReplicationLimits } from "../replication-limits.ts";

export interface PeerContext {
  readonly role: Role;
  /** Set if this term only copies the data for a repair or a join. The role is then observer, and no client is served. */
  readonly repair: Pick<MemberRepair, "isWaiting" | "minLeaderEpoch" | "isLeaderCurrent" | "verifyCluster"> | null;
  /** See `LearnerOptions.wantsSnapshot`. */
  readonly wantsSnapshot: boolean;
  readonly config: ServerConfig;
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly environment: ServerEnvironment;
  readonly stats: ServerStats;
  readonly log: LogThrottle;
  /** A heavily throttled log for conditions that persist until an operator intervenes. */
  readonly alarms: LogThrottle;
  readonly database: Database;
  readonly diskMonitor: DiskMonitor;
  /**
   * The recent log entries in memory. At the start of the term, its last zxid equals the last zxid on disk, and every
   * entry on disk is durable and applied. The last zxid is -1 if this server has no trusted history.
   */
  readonly committedLog: CommittedLog;
  /** Whether a learner may be synced from the log on disk. */
  readonly syncFromDisk: boolean;
  readonly concurrentSyncs: { readonly snap: number; readonly diff: number };
  readonly rules: Rules;
  readonly cxids: ForwardedCxids;
  readonly sessionIds: SessionIds;
  /** A clock that only advances while this server is able to read from clients and learners. */
  readonly listening: ListeningTime;
  readonly membership: Membership;
  readonly membershipApplier: MembershipApplier;
  readonly identity: MemberIdentity;
  readonly sessionSecret: SessionSecret;
  readonly marks: HistoryMarks;
  /** Ignores this vote in the next election, because this server cannot follow the leader that it elected. */
  decline(vote: Vote): void;
  /** Returns the history that a voter reported in its latest LOOKING notification. */
  historyOf(serverId: number): History | undefined;
  /** Returns the confirmed cluster ID that the leader of this term is expected to have, if it is known. */
  expectedClusterId(leaderId: number): ClusterId | undefined;
  /** Appends an entry to the log. It is applied to the tree when it is committed, or when the term ends. */
  append(entry: LogEntry): void;
  /** Size of the appended entries that still wait in memory: for a membership file, or for the log's next write. */
  unflushedBytes(): number;
  readonly limits: ReplicationLimits;
  /** Charges the memory budget with the term's current buffers, plus the committed log and `unflushedBytes`. */
  chargeBuffers(termBytes: number): void;
  /** Opens the quorum port. */
  listenForLearners(onStream: (stream: PacketStream) => void): Promise<QuorumListener>;
  /**
   * Opens the observerMasterPort, and retries until it succeeds. Resolves to null if cancelled. Undefined if followers
   * do not serve observers.
   */
  readonly listenForObservers: ((options: ObserverListening) => Promise<QuorumListener | null>) | undefined;
  /** Connects to the leader or to an observer master. @throws Error if no server can be reached in time */
  dialMaster(leaderId: number, signal: AbortSignal): Promise<LearnerMaster>;
  /**
   * Reads the log from the last entry at or before `from`, up to and including `through`. Resolves to null if that
   * range is unavailable.
   */
  readLog(from: Zxid, through: Zxid): Promise<LogEntry[] | null>;
  /** Creates the ZooKeeperServer for this term. The tree must contain the complete initial history of the epoch. */
  newServer(epoch: number, globalSessions: SessionPolicy, hasCapableLeader: boolean): ZooKeeperServer;
  /**
   * Starts accepting clients once the term is established.
   * @param onServing called when clients are accepted, which an unconfirmed tree delays
   */
  serve(role: Term["name"], server: ZooKeeperServer, epoch: number, onServing?: () => void): void;
  /** Announces a leadership handover, so that new client connections wait for the successor. */
  beginHandover(): void;
  /** Ends the term, and returns to leader election. */
  endTerm(end: EndOfTerm): void;
  /** Shuts the server down after a fatal write error. */
  fail(message: string, error: Error): void;
  /** Shuts the server down after an unexpected exception. */
  readonly fault: (error: Error) => void;
}

export interface ObserverListening {
  readonly onStream: (stream: PacketStream) => void;
  /** Returns true once the caller no longer needs the port. */
  readonly isCancelled: () => boolean;
}

/** The server that a learner syncs from: the leader, or a follower that serves observers. */
export interface LearnerMaster {
  readonly id: number;
  readonly stream: PacketStream;
}

export interface EndOfTerm {
  readonly reason: string;
  /** Whether the tree is invalid, and must be reloaded from disk. */
  readonly reload: boolean;
  /** The next leader, if it is known without an election. */
  readonly successor?: number;
  /** Set if the next term must ask the same leader for a snapshot. */
  readonly wantsSnapshot?: boolean;
  /** Set if the term found that this server's files are damaged. */
  readonly damage?: DamagedDataError;
  /** Set if a damaged member has found an established leader of its cluster, so that it may move its files. */
  readonly startsRepair?: boolean;
  /** Set if the term has copied everything that a repair needs from the leader of this epoch. */
  readonly repairedInEpoch?: number;
}

/** The period from one election to the next, during which this server is a leader, follower or observer. */
export interface Term {
  readonly name: "leader" | "follower" | "observer";
  /** The server that handles client requests; null until the term is established. */
  readonly server: ZooKeeperServer | null;
  /** Starts the term. @throws Error if it cannot start, for example because the leader is unreachable */
  begin(): Promise<void>;
  /** Called when all entries up to this zxid are durable. */
  flushed(zxid: Zxid): void;
  /** Sends heartbeats during a long synchronous step, so that the other servers do not time out this one. */
  sendHeartbeat(): void;
  /** Closes the term's connections and listeners immediately. Resolves when all its pending work has finished. */
  end(): Promise<void>;
  /** What the term waits for, if only initLimit would end that wait; otherwise null. */
  readonly wait: LeaderWait | LearnerWait | null;
  /** Ends the term because that wait is futile. */
  abandon(reason: string): void;
  /** Whether a Vivarium server is connected to this one as a learner. */
  hasLearner(serverId: number): boolean;
  /** The epoch of this term; 0 until the leader has collected the epochs of a quorum and announced the new one. */
  readonly epoch: number;
  /** The leader's server ID, which is this server's ID if it leads. */
  readonly leaderId: number;
  /** Describes this learner's sync while a long one is in progress. */
  readonly syncDescription?: string | undefined;
  /** How long this server has been behind its leader. */
  readonly lagMs: number;
  /** The ID of the server that this one syncs from: its own ID if it leads, and null until it is connected. */
  readonly masterId: number | null;
  /** The synced observers that this server serves; undefined if it does not serve observers. */
  readonly observers: readonly ObserverLink[] | undefined;
  /** The leader's metrics for this term; undefined on a learner. */
  readonly metrics: LeaderMetrics | undefined;
}
