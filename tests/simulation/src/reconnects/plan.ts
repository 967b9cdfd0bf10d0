import type { InternalSizes } from "@vivarium/core/base";
import { CLIENT_PORT, serverAddress } from "../ensemble/zoo-cfg.ts";
import type { Rng } from "../environment/rng.ts";

/** Faults that affect only a client's connection. The session and all servers survive them. */
const CONNECTION_FAULTS = ["reset", "lostReplies", "truncatedReply", "lateRequests"] as const;
const SERVER_FAULTS = [
  "leaderKill",
  "leaderRestart",
  "powerFailure",
  "kill",
  "lateKill",
  "freeze",
  "duplicateSession",
] as const;
const ENSEMBLE_FAULTS = [
  "slowLearner",
  "learnerReset",
  "leaderIsolation",
  "rejoinUnderLoad",
  "lateRequestsInNextTerm",
] as const;

export type ReconnectFault = (typeof CONNECTION_FAULTS | typeof SERVER_FAULTS | typeof ENSEMBLE_FAULTS)[number];

/** The choices that a seed makes for one run of the `reconnects` workload. */
export interface Plan {
  readonly voters: number;
  readonly observers: number;
  readonly clients: number;
  /** The ids of the servers that clients connect to. Empty for all. */
  readonly clientServers: readonly number[];
  /** Whether elections wait 200 ms for a better vote, as in production. Most runs skip this idle time. */
  readonly hasSlowElections: boolean;
  /** The fault of each round. */
  readonly rounds: readonly ReconnectFault[];
  /** If true, nothing in the run justifies an unknown outcome or a gap, so each of them is a violation. */
  readonly isFullyCovered: boolean;
  /** The ids of the servers with `extensionsEnabled=false`. */
  readonly withoutExtensions: readonly number[];
  /** The ids of the servers with `connectionHoldMs=0`. */
  readonly withoutHold: readonly number[];
  /** Lines for every server's zoo.cfg. */
  readonly settings: readonly string[];
  readonly commitLogCount: number | undefined;
  readonly sizes: Partial<InternalSizes>;
  readonly sessionTimeoutMs: number;
  /** The longest network delay and the longest fsync. */
  readonly latencyMs: number;
  readonly syncMs: number;
  /** Whether the nodes have an ACL, so that a write or a watch replay without the credentials fails. */
  readonly hasAcl: boolean;
  /** The probability that a call has a short timeout or is aborted. */
  readonly cancelShare: number;
}

export const TICK_MS = 50;
const LONG_SESSION_MS = 60_000;
/** A session timeout that an election can exceed. */
const SHORT_SESSION_MS = 300;

/** Buffers of these sizes are reused within a run, and are cheap to allocate at each start of a server. */
const SMALL_CHUNKS = { entryChunkBytes: 4096, forwardChunkBytes: 1024, fileChunkBytes: 4096 };

export function drawPlan(rng: Rng, voters: number): Plan {
  const isEnsemble = voters > 1;
  const isFullyCovered = rng.chance(0.2);
  const sometimes = (share: number): boolean => !isFullyCovered && rng.chance(share);
  const observers = isEnsemble && rng.chance(0.2) ? rng.between(1, 2) : 0;
  const ids = Array.from({ length: voters + observers }, (_, index) => index + 1);
  const needsSnapshots = isEnsemble && sometimes(0.5);
  const snapshotsOften = sometimes(0.2);
  const disruptive: readonly ReconnectFault[] = isEnsemble ? [...SERVER_FAULTS, ...ENSEMBLE_FAULTS] : SERVER_FAULTS;
  // A run has few kinds of disruptive faults, so that it repeats them.
  const chosen = [rng.pick(disruptive), rng.pick(disruptive), rng.pick(disruptive)];
  return {
    voters,
    observers,
    clients: rng.between(2, 3),
    clientServers: observers === 2 && rng.chance(0.5) ? ids.slice(voters) : [],
    hasSlowElections: rng.chance(0.1),
    rounds: Array.from({ length: rng.between(3, 5) }, () => rng.pick(sometimes(0.4) ? chosen : CONNECTION_FAULTS)),
    isFullyCovered,
    withoutExtensions: isEnsemble && sometimes(0.12) ? [rng.pick(ids)] : [],
    withoutHold: isEnsemble && rng.chance(0.1) ? [rng.pick(ids)] : [],
    settings: [
      ...(isEnsemble && rng.chance(0.2) ? [`connectionHoldMs=${rng.pick([0, 20, 100])}`] : []),
      ...(observers > 0 && sometimes(0.6) ? ["observerMasterPort=2191"] : []),
      ...(needsSnapshots ? ["snapshotSizeFactor=-1"] : []),
      ...(snapshotsOften ? ["snapCount=20"] : []),
      ...(sometimes(0.25) ? [`writeHistoryBytes=${rng.pick([0, 1024, 2048])}`] : []),
      ...(sometimes(0.25) ? [`watchHistoryBytes=${rng.pick([512, 1024, 2048])}`] : []),
      ...(isEnsemble && sometimes(0.08) ? ["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true"] : []),
      ...(sometimes(0.1) ? ["request_throttle_max_requests=3", "throttled_op_wait_time=2"] : []),
    ],
    commitLogCount: needsSnapshots ? rng.pick([1, 5]) : undefined,
    sizes: {
      ...SMALL_CHUNKS,
      ...((needsSnapshots || snapshotsOften) && { snapshotSliceBytes: 100, snapshotWriteBytes: 300 }),
    },
    sessionTimeoutMs: sometimes(0.1) ? SHORT_SESSION_MS : LONG_SESSION_MS,
    latencyMs: rng.pick([0.5, 1, 3]),
    syncMs: rng.pick([0.5, 2, 6]),
    hasAcl: rng.chance(0.3),
    cancelShare: sometimes(0.3) ? 0.1 : 0,
  };
}

/** The ids of the servers that clients connect to. */
export function clientServersOf({ clientServers, voters, observers }: Plan): readonly number[] {
  return clientServers.length > 0 ? clientServers : Array.from({ length: voters + observers }, (_, index) => index + 1);
}

/**
 * Whether a write with an unknown outcome may be applied after later ones. The leader cannot tell an observer master from
 * its observers, so only a write stream fences the late writes of a session that moves between them. A connection has no
 * stream on a server without extensions, in a local session, or if its openStream was throttled.
 */
export function hasUnfencedMoves({ settings, withoutExtensions }: Plan): boolean {
  const has = (key: string): boolean => settings.some((line) => line.startsWith(`${key}=`));
  const mayLackStream = withoutExtensions.length > 0 || has("localSessionsEnabled") || has("throttled_op_wait_time");
  return has("observerMasterPort") && mayLackStream;
}

/** Whether a server may refuse a write with THROTTLEDOP, which leaves no transaction. */
export function mayThrottle({ settings }: Plan): boolean {
  return settings.some((line) => line.startsWith("throttled_op_wait_time="));
}

/** Generates the zoo.cfg of server `id`. */
export function configOf(id: number, { voters, observers, settings, withoutExtensions, withoutHold }: Plan): string {
  const lines = [
    "dataDir=/data",
    `clientPort=${CLIENT_PORT}`,
    `clientPortAddress=${serverAddress(id)}`,
    `tickTime=${TICK_MS}`,
    `maxSessionTimeout=${LONG_SESSION_MS}`,
    "preAllocSize=0",
    "maxClientCnxns=0",
    ...(voters > 1 ? ["initLimit=20", "syncLimit=3"] : []),
    ...(id > voters ? ["peerType=observer", "observer.election.DelayMs=10"] : []),
    ...(withoutExtensions.includes(id) ? ["extensionsEnabled=false"] : []),
    ...settings,
    ...(withoutHold.includes(id) ? ["connectionHoldMs=0"] : []),
  ];
  for (let member = 1; voters > 1 && member <= voters + observers; member++)
    lines.push(`server.${member}=${serverAddress(member)}:2888:3888${member > voters ? ":observer" : ""}`);
  return lines.join("\n");
}
