import type { ServerConfig } from "../config/index.ts";
import type { Database, ServerStats, ServerStatus, ZooKeeperServer } from "../service/index.ts";
import type { Membership } from "../zab/index.ts";
import type { EnsembleSettings } from "./ensemble-settings.ts";
import type { MemberIdentity } from "./integrity/member-identity.ts";
import type { MemberRepair } from "./integrity/member-repair.ts";
import type { Term } from "./peer-context.ts";

/** The state from which a member's status is built, whether it is electing a leader, syncing or serving. */
export interface PeerState {
  readonly config: ServerConfig;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
  readonly storedConfigVersion: number;
  readonly stats: ServerStats;
  readonly budget: ServerStatus["budget"];
  readonly diskMonitor: ServerStatus["diskMonitor"];
  readonly directorySizes: ServerStatus["directorySizes"];
  readonly clientPort: number;
  readonly secureClientPort: number;
  /** The server that currently handles clients; null if clients are not served. */
  readonly server: ZooKeeperServer | null;
  /** The current term; null during leader election. */
  readonly term: Term | null;
  /** Null until the database is open. */
  readonly database: Database | null;
  /** Null until the cluster ID is loaded. */
  readonly identity: MemberIdentity | null;
  readonly sessionPasswords: ServerStatus["sessionPasswords"];
  /**
   * The reason why this server ignores the leader of another cluster, if it does. See `ElectionDriver.foreignLeader`.
   */
  readonly foreignLeader: string | undefined;
  readonly awaitedVoters: readonly number[];
  readonly unreachedVoters: readonly number[] | undefined;
  readonly isStopping: boolean;
  /** Null until the database is open. */
  readonly repair: MemberRepair | null;
}

function joinReasons(...reasons: (string | undefined)[]): string | undefined {
  return reasons.filter((reason) => reason !== undefined).join("; ") || undefined;
}

export function peerStatus(state: PeerState): ServerStatus {
  const { config, server, stats, clientPort, secureClientPort, settings, membership, term, database } = state;
  return {
    config,
    server,
    stats,
    clientPort,
    secureClientPort,
    budget: state.budget,
    serverState: term?.name ?? (server === null ? "follower" : "read-only"),
    serverId: membership.id,
    digestAlarm: database?.digestAlarm.state ?? "closed",
    outOfService:
      (state.isStopping ? "the server is stopping" : undefined) ??
      database?.digestAlarm.outOfServiceReason ??
      joinReasons(state.repair?.explanation, term?.syncDescription) ??
      state.identity?.exclusion ??
      (server === null ? state.foreignLeader : undefined),
    clusterId: state.identity?.clusterId ?? null,
    sessionPasswords: state.sessionPasswords,
    lastSnapshot: database?.lastSnapshot ?? null,
    lastSafe: database?.lastSafe ?? 0,
    diskMonitor: state.diskMonitor,
    directorySizes: state.directorySizes,
    takeSnapshot: async () => (await database?.takeSnapshot()) ?? null,
    ensemble: {
      ...settings,
      membership,
      storedConfigVersion: state.storedConfigVersion,
      leaderId: term?.leaderId ?? null,
      masterId: term?.masterId ?? null,
      awaitedVoters: state.awaitedVoters,
      unreachedVoters: state.unreachedVoters,
      lagMs: term?.lagMs ?? 0,
      observers: term?.observers,
      leader: term?.metrics,
      repair: state.repair?.status ?? { state: "none", recentAttempts: 0 },
    },
  };
}
