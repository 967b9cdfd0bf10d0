import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";
import { ACTIONS } from "../workload/actions.ts";
import { ENVIRONMENT_FAULTS, type FaultKind, FILE_FAULTS, PROGRAM_FAULTS, type ProgramFault } from "./faults.ts";
import { describeKnobs, drawKnobs, type Knobs, NO_KNOBS } from "./knobs.ts";

/**
 * Long runs simulate about half a minute, which leaves time for slow events. Short runs simulate a few seconds with
 * short ticks and frequent faults, so many more fit in the same time. "mixed" lets the seed choose, usually short.
 */
export type RunSize = "long" | "short";
export const RUN_SIZES = ["mixed", "long", "short"] as const;
export type RunSizeChoice = (typeof RUN_SIZES)[number];

/** Whether an operator changes the membership during the fault phase. "mixed" lets the seed choose. */
export const MEMBERS = ["mixed", "fixed", "changing"] as const;
export type MembersChoice = (typeof MEMBERS)[number];

/**
 * What an operator does at the end of a run.
 *
 * - `plain`: nothing.
 * - `early`: nothing, and the run ends as soon as the clients' history has been checked.
 * - `oldData`: replaces one server's data directory with an earlier copy.
 * - `mistake`: empties all data directories but one. That server restarts late with the old data.
 * - `restore`: restores all members from a backup.
 * - `recover`: forces one member to form a new single-server cluster.
 * - `fullDisks`: restarts all servers with full disks and automatic purging.
 * - `volumeSnapshots`: rolls all servers back to snapshots of their volumes, which were taken at different times.
 */
export type Ending =
  "plain" | "early" | "oldData" | "mistake" | "restore" | "recover" | "fullDisks" | "volumeSnapshots";

/**
 * How an ensemble comes into being.
 *
 * - `empty`: all members start with empty data directories.
 * - `standaloneFirst`: they first run standalone, as after the installation of a package, and answer health checks.
 * - `growth`: a standalone server with data becomes a member, and the others join it.
 */
export type Beginning = "empty" | "standaloneFirst" | "growth";

/** The role of a run's model of an Apache server. A `relayedObserver` connects to an observer master. */
export type ApacheRole = "none" | "follower" | "observer" | "relayedObserver";

export interface SwarmOptions {
  /** The additional time in which recipes must work off their backlog after the faults, because of a slow network. */
  readonly backlogMs?: number;
  readonly size: RunSize;
  /** A scale factor for the duration of temporary faults, such as network partitions and the delay before a restart. */
  readonly pace: number;
  /** The number of voters. */
  readonly servers: number;
  readonly observers: number;
  readonly clients: number;
  /** How many nodes the first client creates concurrently during setup. */
  readonly preparedAtOnce: number;
  /** The duration of the fault phase. */
  readonly chaosMs: number;
  readonly tickTimeMs: number;
  /** How long a follower may be out of contact with its leader, in ticks. This bounds how stale either may be. */
  readonly syncLimit: number;
  readonly initLimit: number;
  /** The longest session timeout that servers grant, in ticks. */
  readonly longestSession: number;
  readonly sessionTimeoutMs: number;
  readonly thinkMs: number;
  readonly latencyMs: { readonly fromMs: number; readonly toMs: number };
  /** The range of fsync latencies. */
  readonly syncMs: { readonly fromMs: number; readonly toMs: number };
  /** The maximum fraction by which a clock runs fast or slow. */
  readonly clockDrift: number;
  readonly snapCount: number;
  readonly preAllocKb: number;
  readonly compression: "" | "snappy";
  readonly flushDelayMs: number;
  readonly outstandingLimit: number;
  /** If true, sessions are local until they create an ephemeral node. */
  readonly localSessions: boolean;
  /** The number of read-only clients, which accept a server without a quorum. */
  readonly readers: number;
  /** Mean milliseconds between two faults of a kind. */
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  readonly actions: readonly string[];
  readonly beginning: Beginning;
  readonly ending: Ending;
  /** Whether the logs are on their own volume (`dataLogDir`). */
  readonly hasLogVolume: boolean;
  /** Whether the faults of a minority stay in place until the others have recovered without it. */
  readonly hasLastingFaults: boolean;
  readonly apacheMember: ApacheRole;
  readonly knobs: Knobs;
}

const DRIFT_LIMIT = 0.001;
/** The share of runs with an {@link Ending} other than "plain", among the runs whose faults allow one. */
const ENDING_SHARE = 1 / 2;
/** The share of ensemble runs with local sessions. */
const LOCAL_SESSIONS_SHARE = 1 / 4;
const READERS_SHARE = 1 / 4;
const LEADER_CHANGES_SHARE = 1 / 3;
const LOST_ACKS_SHARE = 1 / 5;
const FIREWALL_SHARE = 1 / 5;
/** The share of long runs when the size is "mixed". */
const LONG_SHARE = 1 / 64;
/** The share of runs in which each of the `PROGRAM_FAULTS` is enabled. */
const PROGRAM_FAULT_SHARE = 0.25;
/** The share of ensemble runs with membership changes, when the seed chooses. */
const CHANGING_SHARE = 1 / 4;
/** The share of ensemble runs with a fixed membership that include a model of an Apache server. */
const APACHE_MEMBER_SHARE = 1 / 4;
/** The share of recipe runs that also go through the phases that test the servers' storage. */
const COMPLETE_RECIPE_RUN_SHARE = 1 / 32;
/** The share of runs that have each file fault. */
const FILE_FAULT_SHARES = { slowFile: 1 / 2, purge: 1 / 4, damagedFile: 1 / 3, backup: 1 / 3 } as const;

/** The options drawn from the random stream named "swarm". The other options have separate streams. */
type BaseSwarmOptions = Omit<
  SwarmOptions,
  "ending" | "localSessions" | "readers" | "knobs" | keyof typeof NO_INCIDENTS
>;

const NO_INCIDENTS = {
  beginning: "empty",
  initLimit: 10,
  hasLogVolume: false,
  hasLastingFaults: false,
  apacheMember: "none",
} as const;

export interface SwarmRequest {
  readonly servers: number;
  readonly runSize: RunSizeChoice;
  /** Program faults to enable regardless of the seed. */
  readonly forcedFaults?: readonly ProgramFault[];
  readonly members?: MembersChoice;
  /** Recipe workloads test the clients, and run without the incidents that test the servers. Default: "calls". */
  readonly workload?: string;
}

/**
 * Draws the configuration of a run from its seed (swarm testing). Each seed omits some faults and actions, because a
 * run with all of them enabled rarely reaches the states that only a few of them produce.
 */
export function drawSwarm(
  sim: Simulation,
  { servers, runSize, forcedFaults = [], members = "mixed", workload = "calls" }: SwarmRequest,
): SwarmOptions {
  const isLong = sim.rng("size").chance(LONG_SHARE) ? runSize !== "short" : runSize === "long";
  const rng = sim.rng("swarm");
  const modes = sim.rng("modes");
  const localSessions = servers > 1 && modes.chance(LOCAL_SESSIONS_SHARE);
  const readers = servers > 1 && modes.chance(READERS_SHARE) ? 1 : 0;
  const swarm = withZones(sim.rng("zones"), isLong ? drawLong(rng, servers) : drawShort(rng, servers));
  const faults = {
    ...swarm.faults,
    ...drawProgramFaults(sim.rng("inner"), swarm.chaosMs, forcedFaults),
    ...drawFileFaults(sim.rng("files"), swarm.chaosMs),
  };
  const isChanging = members === "mixed" ? sim.rng("members").chance(CHANGING_SHARE) : members === "changing";
  if (isChanging && servers > 1) faults.memberChange = swarm.chaosMs / sim.rng("members").between(2, 8);
  // File damage must be limited to a minority of the voters, which cannot be guaranteed while the voters change.
  if (faults.memberChange !== undefined) delete faults.damagedFile;
  // An error injected into the archiving code is fatal, and would terminate the simulator's own process.
  if (faults.internalError !== undefined) delete faults.backup;
  const ending = drawEnding(sim.rng("mistake"), servers, faults);
  const knobs = drawKnobs(sim.rng("knobs"), servers + swarm.observers);
  const plain = { ...swarm, ...NO_INCIDENTS, faults, ending, localSessions, readers, knobs };
  const drawn = withLeaderChanges(sim.rng("holds"), plain);
  if (workload !== "calls") return forRecipes(sim, drawn);
  const complete = withLostWrites(sim.rng("losses"), withIncidents(sim.rng("incidents"), drawn));
  const apacheMember = drawApacheRole(sim.rng("apache"), drawn);
  return { ...withFirewall(sim.rng("firewall"), withLostAcks(sim.rng("acks"), complete)), apacheMember };
}

function withFirewall(rng: Rng, swarm: SwarmOptions): SwarmOptions {
  const { servers, faults, chaosMs } = swarm;
  if (servers === 1 || !rng.chance(FIREWALL_SHARE)) return swarm;
  return { ...swarm, faults: { ...faults, forgottenConnections: chaosMs / rng.between(2, 6) } };
}

/** Adds lost ACKs to some ensemble runs. They need a healthy ensemble, so the other faults become rarer. */
function withLostAcks(rng: Rng, swarm: SwarmOptions): SwarmOptions {
  const { servers, faults, chaosMs } = swarm;
  if (servers === 1 || !rng.chance(LOST_ACKS_SHARE)) return swarm;
  const others = Object.entries(faults).map(([kind, meanMs]) => [kind, kind === "memberChange" ? meanMs : 5 * meanMs]);
  return { ...swarm, faults: { ...Object.fromEntries(others), lostAcks: chaosMs / rng.between(10, 30) } };
}

/**
 * Adds leader changes to some ensemble runs. A connection is held for at most a third of its session
 * timeout. These runs therefore also get clients that pause, their longest sessions, and fast elections.
 */
function withLeaderChanges(rng: Rng, swarm: SwarmOptions): SwarmOptions {
  const { servers, faults, chaosMs, knobs } = swarm;
  if (servers === 1 || !rng.chance(LEADER_CHANGES_SHARE)) return swarm;
  return {
    ...swarm,
    clients: Math.max(3, swarm.clients),
    thinkMs: Math.max(100, swarm.thinkMs),
    sessionTimeoutMs: swarm.longestSession * swarm.tickTimeMs,
    faults: { ...faults, leaderChange: chaosMs / rng.between(3, 8) },
    knobs: { ...knobs, sizes: { ...knobs.sizes, finalizeWaitMs: rng.pick([5, 40]) } },
  };
}

/** Faults that destroy data too. Together with `lostWrites`, they could destroy the last copy of a write. */
const DESTRUCTIVE_FAULTS = ["damagedFile", "commonDamage", "apacheFiles", "diskReplacement"] as const;

function withLostWrites(rng: Rng, swarm: SwarmOptions): SwarmOptions {
  const { servers, faults, chaosMs } = swarm;
  if (servers === 1 || DESTRUCTIVE_FAULTS.some((kind) => kind in faults) || !rng.chance(1 / 2)) return swarm;
  return { ...swarm, faults: { ...faults, lostWrites: chaosMs / rng.between(2, 6) } };
}

/** The timing of the sample zoo.cfg and of a default client, with enough time for a session to expire. */
const DEFAULT_TIMING = { tickTimeMs: 2000, syncLimit: 5, sessionTimeoutMs: 30_000, chaosMs: 80_000, thinkMs: 1000 };

/** Adds zone partitions to some ensemble runs. The long ones get the timing with which locks allow for them. */
function withZones(rng: Rng, swarm: BaseSwarmOptions): BaseSwarmOptions {
  if (swarm.servers === 1 || !rng.chance(1 / 3)) return swarm;
  // A partitioned server answers nothing after a write, so only a client that does not write is misled.
  const actions = rng.pick([swarm.actions, ["readKey"]]);
  const timed = swarm.size === "long" ? { ...swarm, ...DEFAULT_TIMING, actions } : swarm;
  return { ...timed, faults: { ...swarm.faults, zonePartition: timed.chaosMs / 2 } };
}

/** Whether the timing meets the condition of docs/recipes/timing.md#network-partitions. */
export function locksAllowForPartitions({ sessionTimeoutMs, syncLimit, tickTimeMs }: SwarmOptions): boolean {
  return sessionTimeoutMs >= Math.max(30_000, 2.5 * (syncLimit + 1) * tickTimeMs);
}

function drawApacheRole(rng: Rng, { servers, observers, faults }: SwarmOptions): ApacheRole {
  if (servers === 1 || faults.memberChange !== undefined || !rng.chance(APACHE_MEMBER_SHARE)) return "none";
  // With `observerMasterPort`, the other observers would use it too, and a session that moves could reorder its writes.
  return rng.pick(["follower", "follower", observers === 0 ? "relayedObserver" : "observer", "observer"] as const);
}

/** Apache's sample configuration has 10. ClickHouse recommends 300, and its older documentation 30,000. */
const INIT_LIMITS = [10, 10, 300, 30_000];

/** Adds the {@link INCIDENTS}, and the choices of an operator that go with them. */
function withIncidents(rng: Rng, swarm: SwarmOptions): SwarmOptions {
  const { servers, chaosMs } = swarm;
  const faults = { ...swarm.faults };
  const enable = (kind: FaultKind, share: number): void => {
    if (rng.chance(share)) faults[kind] = chaosMs / rng.between(2, 6);
  };
  const isFixed = faults.memberChange === undefined;
  const isFixedEnsemble = isFixed && servers > 1;
  if (servers > 1) enable("aimedFault", 1 / 3);
  enable("hungDisk", 1 / 6);
  enable("allDisksFull", 1 / 12);
  // Each of these could hide the damage of another, or extend it beyond a minority, so a run has at most one.
  if (isFixed && faults.damagedFile === undefined) {
    const kind = rng.pick([
      "commonDamage",
      "apacheFiles",
      "apacheFiles",
      "diskReplacement",
      "cronPurge",
      "cronPurge",
    ] as const);
    if (kind !== "diskReplacement" || servers > 1) enable(kind, 3 / 4);
  }
  const losesData = faults.damagedFile !== undefined || faults.diskReplacement !== undefined;
  // Two members that have both lost their epoch files must wait for initLimit, which keeps them from breaking a promise.
  const initLimit = losesData && servers > 3 ? NO_INCIDENTS.initLimit : rng.pick(INIT_LIMITS);
  // An ensemble whose members have all lost their cluster ID gets a new one, and refuses a copy with the old ID.
  const hasOldId = faults.apacheFiles !== undefined && swarm.ending === "oldData";
  const endings: Ending[] = losesData || hasOldId ? ["plain"] : [swarm.ending];
  if (!losesData && isFixed && swarm.ending === "plain") endings.push("plain", "fullDisks", "volumeSnapshots");
  // With this setting, Apache too starts logs without a snapshot, so an operator cannot purge by count.
  const { txnLogSizeLimitInKb: _limit, ...settings } = swarm.knobs.settings;
  return {
    ...swarm,
    faults,
    initLimit,
    knobs: faults.cronPurge === undefined ? swarm.knobs : { ...swarm.knobs, settings },
    beginning: isFixedEnsemble && rng.chance(1 / 4) ? rng.pick(["standaloneFirst", "growth"] as const) : "empty",
    ending: rng.pick(endings),
    hasLogVolume: rng.chance(faults.commonDamage === undefined ? 1 / 3 : 2 / 3),
    hasLastingFaults: isFixedEnsemble && !losesData && rng.chance(1 / 2),
  };
}

function drawEnding(rng: Rng, servers: number, faults: SwarmOptions["faults"]): Ending {
  // Undetected file damage would make the result of an operator's action unpredictable.
  if (faults.damagedFile !== undefined) return "plain";
  // Data directories are emptied or replaced only if the membership is fixed, because those endings do not handle the
  // files that a reconfiguration writes.
  const isFixed = faults.memberChange === undefined;
  const possible: Ending[] = [];
  if (servers > 1) possible.push("recover");
  if (servers > 1 && isFixed) possible.push("oldData", "mistake");
  if (isFixed && faults.backup !== undefined) possible.push("restore", "restore", "restore");
  return possible.length > 0 && rng.chance(ENDING_SHARE) ? rng.pick(possible) : "plain";
}

/** Enough for one worker to make a hundred attempts at queue items, at about ten round trips each. */
const BACKLOG_ROUND_TRIPS = 1000;

/** Lengthens the tick to at least three round trips, as an operator would, and the sessions and the run with it. */
export function withRoundTrip(roundTripMs: number, swarm: SwarmOptions): SwarmOptions {
  const scale = Math.ceil((3 * roundTripMs) / swarm.tickTimeMs);
  const backlogMs = BACKLOG_ROUND_TRIPS * roundTripMs;
  if (scale <= 1) return { ...swarm, backlogMs };
  return {
    ...swarm,
    backlogMs,
    tickTimeMs: scale * swarm.tickTimeMs,
    sessionTimeoutMs: scale * swarm.sessionTimeoutMs,
    chaosMs: scale * swarm.chaosMs,
    pace: Math.min(1, scale * swarm.pace),
    faults: Object.fromEntries(Object.entries(swarm.faults).map(([kind, meanMs]) => [kind, scale * meanMs])),
  };
}

/** Restricts a configuration to one kind of fault, made rare and long so that its effects are easy to follow. */
export function withSingleFault(fault: FaultKind, swarm: SwarmOptions): SwarmOptions {
  const faults = { [fault]: swarm.chaosMs };
  return { ...swarm, ...NO_INCIDENTS, faults, pace: 1, observers: 0, ending: "plain", knobs: NO_KNOBS };
}

/**
 * Adapts a configuration to a recipe workload, which needs at least two clients to contend. Most recipe runs end early,
 * because the later phases would take most of the time and involve no recipe. The others show that container and TTL
 * nodes survive those phases.
 */
function forRecipes(sim: Simulation, swarm: SwarmOptions): SwarmOptions {
  const clients = Math.max(2, swarm.clients);
  if (sim.rng("modes").chance(COMPLETE_RECIPE_RUN_SHARE)) return { ...swarm, clients };
  const { backup: _backup, ...faults } = swarm.faults;
  return { ...swarm, clients, faults, readers: 0, ending: "early" };
}

function drawFileFaults(rng: Rng, chaosMs: number): SwarmOptions["faults"] {
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of FILE_FAULTS) {
    if (rng.chance(FILE_FAULT_SHARES[kind])) faults[kind] = chaosMs / rng.between(2, 8);
  }
  return faults;
}

/** Enables program faults in only some runs, so that the others cover behavior without them. */
function drawProgramFaults(rng: Rng, chaosMs: number, forcedFaults: readonly ProgramFault[]): SwarmOptions["faults"] {
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of PROGRAM_FAULTS) {
    if (rng.chance(PROGRAM_FAULT_SHARE) || forcedFaults.includes(kind)) faults[kind] = chaosMs / rng.between(2, 6);
  }
  return faults;
}

function drawLong(rng: Rng, servers: number): BaseSwarmOptions {
  const tickTimeMs = rng.pick([50, 200, 500, 2000]);
  const chaosMs = rng.between(5, 40) * 1000;
  const slowest = rng.pick([0.5, 2, 10, 40]);
  return {
    size: "long",
    pace: 1,
    servers,
    observers: servers > 1 && rng.chance(0.25) ? 1 : 0,
    clients: rng.between(1, 5),
    preparedAtOnce: 1,
    chaosMs,
    tickTimeMs,
    syncLimit: 5,
    longestSession: 20,
    sessionTimeoutMs: Math.max(200, tickTimeMs * rng.between(2, 20)),
    thinkMs: rng.pick([20, 100, 300]),
    latencyMs: { fromMs: slowest / 4, toMs: slowest },
    syncMs: rng.pick([
      { fromMs: 0, toMs: 0.5 },
      { fromMs: 1, toMs: 8 },
      { fromMs: 5, toMs: 60 },
    ]),
    clockDrift: rng.chance(0.5) ? 0 : DRIFT_LIMIT,
    snapCount: rng.pick([2, 10, 50, 300, 100_000]),
    preAllocKb: rng.pick([0, 0, 4, 16]),
    compression: rng.chance(0.2) ? "snappy" : "",
    flushDelayMs: rng.chance(0.2) ? 5 : 0,
    outstandingLimit: rng.pick([1000, 1000, 3]),
    faults: drawFaults(rng, chaosMs),
    actions: drawActions(rng),
  };
}

/**
 * Draws the options of a short run. It needs frequent faults, and short timeouts so that the effects of the faults fit
 * into the run.
 */
function drawShort(rng: Rng, servers: number): BaseSwarmOptions {
  const tickTimeMs = rng.pick([100, 200]);
  const chaosMs = rng.between(1000, 4000);
  const slowest = rng.pick([0.5, 2, 10, 20]);
  const longestSession = 8;
  return {
    size: "short",
    pace: rng.pick([0.1, 0.3, 0.3]),
    servers,
    observers: servers > 1 && rng.chance(0.25) ? rng.between(1, 2) : 0,
    clients: rng.between(1, 3),
    preparedAtOnce: 100,
    chaosMs,
    tickTimeMs,
    syncLimit: rng.pick([2, 3]),
    longestSession,
    sessionTimeoutMs: tickTimeMs * rng.between(2, longestSession),
    thinkMs: rng.pick([10, 30, 100]),
    latencyMs: { fromMs: slowest / 4, toMs: slowest },
    syncMs: rng.pick([
      { fromMs: 0, toMs: 0.5 },
      { fromMs: 1, toMs: 8 },
      { fromMs: 5, toMs: 40 },
    ]),
    clockDrift: rng.chance(0.5) ? 0 : DRIFT_LIMIT,
    snapCount: rng.pick([2, 5, 20, 100, 100_000]),
    preAllocKb: rng.pick([0, 0, 4]),
    compression: rng.chance(0.1) ? "snappy" : "",
    flushDelayMs: rng.chance(0.2) ? 5 : 0,
    outstandingLimit: rng.pick([1000, 1000, 3]),
    faults: drawDenseFaults(rng),
    actions: drawActions(rng),
  };
}

/** Faults that can end a leader's term or lose a server's state. */
const SEVERE_FAULTS: readonly FaultKind[] = [
  "powerFailure",
  "crashPoint",
  "kill",
  "restart",
  "freeze",
  "oneWayPartition",
  "isolation",
  "reset",
];

function drawDenseFaults(rng: Rng): SwarmOptions["faults"] {
  const severe = rng.pick(SEVERE_FAULTS);
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of ENVIRONMENT_FAULTS) {
    const isEnabled = rng.chance(0.4) || kind === severe;
    const meanMs = rng.pick([500, 1000, 3000]);
    if (isEnabled) faults[kind] = kind === severe ? Math.min(meanMs, 1000) : meanMs;
  }
  return faults;
}

function drawFaults(rng: Rng, chaosMs: number): SwarmOptions["faults"] {
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of ENVIRONMENT_FAULTS) {
    const isEnabled = rng.chance(0.4);
    const meanMs = rng.pick([2000, 5000, 10_000, chaosMs]);
    if (isEnabled) faults[kind] = meanMs;
  }
  return faults;
}

function drawActions(rng: Rng): string[] {
  const actions = Object.keys(ACTIONS).filter(() => rng.chance(0.7));
  return actions.length > 0 ? actions : ["writeKey", "readKey"];
}

/** Formats the configuration for the first lines of a trace. */
export function describeSwarm(swarm: SwarmOptions): string[] {
  const { faults, actions, latencyMs, syncMs, knobs, ...others } = swarm;
  const plain = Object.entries(others).map(([name, value]) => `${name}=${value === "" ? "none" : value}`);
  const times = [`latencyMs=${latencyMs.fromMs}..${latencyMs.toMs}`, `syncMs=${syncMs.fromMs}..${syncMs.toMs}`];
  return [
    [...plain, ...times].join(" "),
    `faults, mean ms between: ${
      Object.entries(faults)
        .map(([kind, meanMs]) => `${kind}=${meanMs}`)
        .join(" ") || "none"
    }`,
    `knobs: ${describeKnobs(knobs)}`,
    `actions: ${actions.join(" ")}`,
  ];
}
