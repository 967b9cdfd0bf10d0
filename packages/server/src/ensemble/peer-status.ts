import type { ServerConfig } from "../config/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import type { Database, ServerStatus, SessionSecret, ZooKeeperServer } from "../service/index.ts";
import type { Membership } from "../zab/index.ts";
import type { EnsembleSettings } from "./ensemble-settings.ts";
import type { MemberIdentity } from "./integrity/member-identity.ts";
import type { MemberRepair } from "./integrity/member-repair.ts";
import type { MembershipApplier } from "./membership/membership-applier.ts";
import type { TermCycle } from "./term-cycle.ts";

/** What a member has from the moment at which it has locked its data directory. */
export interface OpenedFiles {
  readonly database: Database;
  readonly repair: MemberRepair;
  readonly membershipApplier: MembershipApplier;
}

/** What a member has once it has loaded its data. */
export interface LoadedMember {
  readonly identity: MemberIdentity;
  readonly sessionSecret: SessionSecret;
  readonly cycle: TermCycle;
}

/** The state from which a member's status is built, whether it is starting, electing a leader, syncing or serving. */
export interface PeerState {
  readonly config: ServerConfig;
  readonly settings: EnsembleSettings;
  readonly membership: Membership;
  readonly stats: ServerStats;
  readonly budget: ServerStatus["budget"];
  readonly diskMonitor: ServerStatus["diskMonitor"];
  readonly directorySizes: ServerStatus["directorySizes"];
  readonly clientPort: number;
  readonly secureClientPort: number;
  /** The server that currently handles clients; null if clients are not served. */
  readonly server: ZooKeeperServer | null;
  readonly files: OpenedFiles | null;
  readonly loaded: LoadedMember | null;
  readonly isStopping: boolean;
}

function joinReasons(...reasons: (string | undefined)[]): string | undefined {
  return reasons.filter((reason) => reason !== undefined).join("; ") || undefined;
}

export function peerStatus(state: PeerState): ServerStatus {
  const { config, server, stats, clientPort, secureClientPort, settings, membership } = state;
  const { database, repair, membershipApplier } = state.files ?? {};
  const { identity, sessionSecret, cycle } = state.loaded ?? {};
  const { term, election } = cycle ?? {};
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
      joinReasons(repair?.explanation, term?.syncDescription) ??
      identity?.exclusion ??
      (server === null ? election?.foreignLeader : undefined),
    clusterId: identity?.clusterId ?? null,
    sessionPasswords: sessionSecret?.status,
    lastSnapshot: database?.lastSnapshot ?? null,
    lastSafe: database?.lastSafe ?? 0,
    diskMonitor: state.diskMonitor,
    directorySizes: state.directorySizes,
    takeSnapshot: async () => (await database?.takeSnapshot()) ?? null,
    ensemble: {
      ...settings,
      membership,
      storedConfigVersion: membershipApplier?.storedVersion ?? membership.version,
      leaderId: term?.leaderId ?? null,
      masterId: term?.masterId ?? null,
      awaitedVoters: cycle?.election.awaitedVoters(cycle.role !== null) ?? [],
      unreachedVoters: election?.unreachedVoters,
      lagMs: term?.lagMs ?? 0,
      observers: term?.observers,
      leader: term?.metrics,
      repair: repair?.status ?? { state: "none", recentAttempts: 0 },
    },
  };
}
