/** What a term of leading or learning needs of the peer that it belongs to. */

import type { Role, Zxid } from "@vivarium/core/protocol";
import type { LogThrottle } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { PacketStream, QuorumListener } from "../quorum-transport/index.ts";
import type {
  Database,
  LeaderFigures,
  ListeningTime,
  ObserverLink,
  ServerPorts,
  ServerStats,
  SessionIds,
  SessionPolicy,
  SessionSecret,
  ZooKeeperServer,
} from "../service/index.ts";
import type { DamagedDataError } from "../storage/index.ts";
import type { CommittedLog, History, LogEntry, Membership, Rules, Vote } from "../zab/index.ts";
import type { ForwardedCxids } from "./forwarded-cxids.ts";
import type { HistoryMarks } from "./history-marks.ts";
import type { MemberIdentity } from "./member-identity.ts";
import type { MemberRepair } from "./member-repair.ts";
import type { ReplicationLimits } from "./replication-limits.ts";

export interface PeerContext {
  readonly role: Role;
  /** Set if this term only copies the data for a repair or a join. The role is then observer, and no client is served. */
  readonly repair: Pick<MemberRepair, "minLeaderEpoch" | "isLeaderCurrent" | "verifyCluster"> | null;
  readonly config: ServerConfig;
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly ports: ServerPorts;
  readonly stats: ServerStats;
  readonly log: LogThrottle;
  /** For what somebody must see to, and what will be so for as long as nobody does. */
  readonly alarms: LogThrottle;
  readonly database: Database;
  /** Its last zxid is the last in the log, all of which is on disk and in the tree; -1 if nobody may heed that. */
  readonly committedLog: CommittedLog;
  /** Whether a learner may be served from the log on disk. */
  readonly syncFromDisk: boolean;
  readonly concurrentSyncs: { readonly snap: number; readonly diff: number };
  readonly rules: Rules;
  readonly cxids: ForwardedCxids;
  readonly sessionIds: SessionIds;
  /** The time during which this server could hear clients and learners. */
  readonly listening: ListeningTime;
  readonly membership: Membership;
  readonly identity: MemberIdentity;
  readonly sessionSecret: SessionSecret;
  readonly marks: HistoryMarks;
  /** This server cannot follow the leader that this vote elected: the next election is to choose another one. */
  decline(vote: Vote): void;
  /** What a voter said of its own history when it last looked for a leader. */
  historyOf(serverId: number): History | undefined;
  /** Adds to the log what the tree will get when it is committed, or when the term ends. */
  append(entry: LogEntry): void;
  /** Size of the appended entries that still wait in memory: for a membership file, or for the log's next write. */
  unflushedBytes(): number;
  readonly limits: ReplicationLimits;
  /** Charges the memory budget with what the term holds now, in bytes, and with the committed log and `unflushedBytes`. */
  chargeBuffers(termBytes: number): void;
  /** Opens the quorum port. */
  listenForLearners(onStream: (stream: PacketStream) => void): Promise<QuorumListener>;
  /**
   * Opens the port on which observers learn from this follower, however long that takes; null when nobody waits for it any
   * more. Undefined where followers serve no observers.
   */
  readonly listenForObservers: ((options: ObserverListening) => Promise<QuorumListener | null>) | undefined;
  /** Connects to whom this server learns from under that leader. @throws Error when nobody can be reached in time */
  dialMaster(leaderId: number): Promise<LearnerMaster>;
  /** The logged entries from the last that is not after `from`, up to and including `through`; null if not to be had. */
  readLog(from: Zxid, through: Zxid): Promise<LogEntry[] | null>;
  /** A term of service on this server's tree, which has all that the epoch began with. */
  newServer(epoch: number, globalSessions: SessionPolicy): ZooKeeperServer;
  /** The term is established: clients may come. */
  serve(role: Term["name"], server: ZooKeeperServer, epoch: number): void;
  /** What this server knows of the membership by now is on disk. */
  membershipStored(): Promise<void>;
  /** Another server is to lead in a moment: clients that come wait for it. */
  handsOver(): void;
  /** The term is over. */
  lookAgain(end: EndOfTerm): void;
  /** What cannot be kept must not be promised: the process ends. */
  fail(message: string, error: Error): void;
  /** Something was thrown that nobody had expected: the server ends. */
  readonly fault: (error: Error) => void;
}

export interface ObserverListening {
  readonly onStream: (stream: PacketStream) => void;
  /** Nobody waits for it any more. */
  readonly isOver: () => boolean;
}

/** Whom a learner learns from: the leader, or a follower that serves observers. */
export interface LearnerMaster {
  readonly id: number;
  readonly stream: PacketStream;
}

export interface EndOfTerm {
  readonly reason: string;
  /** The tree is worth nothing any more. */
  readonly reload: boolean;
  /** Who leads now, if that is known without an election. */
  readonly successor?: number;
  /** The term found this server's files damaged. */
  readonly damage?: DamagedDataError;
  /** The term has copied everything that a repair needs from the leader of this epoch. */
  readonly repairedInEpoch?: number;
}

/** One role for as long as it lasts. */
export interface Term {
  readonly name: "leader" | "follower" | "observer";
  /** The service given to clients; null before the term is established. */
  readonly server: ZooKeeperServer | null;
  /** @throws Error when the term cannot even begin, such as when the leader cannot be reached */
  begin(): Promise<void>;
  /** Everything appended up to this zxid is on disk. */
  flushed(zxid: Zxid): void;
  /** Called within a step that takes long: the other servers are to hear that this one lives. */
  showLife(): void;
  /** Closes what the term has opened, at once; resolves when nothing that it has begun is under way any more. */
  end(): Promise<void>;
  /** The epoch of this term; 0 until its leader has heard from a quorum and announced it. */
  readonly epoch: number;
  /** Whom it follows; this server itself if it leads. */
  readonly leaderId: number;
  /** For how long it has been behind its leader. */
  readonly lagMs: number;
  /** Whom it learns from; this server itself if it leads, null before it is connected. */
  readonly masterId: number | null;
  /** Observers that this server serves and that are in step; undefined for one that serves none. */
  readonly observers: readonly ObserverLink[] | undefined;
  /** What a leader knows of its term; undefined for learners. */
  readonly figures: LeaderFigures | undefined;
}
