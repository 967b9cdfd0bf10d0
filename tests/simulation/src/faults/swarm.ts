/**
 * What kind of world a seed makes: drawn first, printed first. Every seed leaves out some faults and some actions, for
 * what never happens together with everything else is never found together with everything.
 */

import { ACTIONS } from "../workload/actions.ts";
import type { Dice } from "../world/dice.ts";
import type { World } from "../world/world.ts";
import { type FaultKind, FILE_FAULTS, INNER_FAULTS, type InnerFault, OUTER_FAULTS } from "./faults.ts";
import { describeKnobs, drawKnobs, type Knobs, NO_KNOBS } from "./knobs.ts";

/**
 * Long worlds live for half a minute or so, in which slow things happen. Short ones live a few seconds, with short ticks
 * and a fault at every turn: of these many can be tried in the same time. "mixed" lets the seed choose, mostly short.
 */
export type WorldSize = "long" | "short";
export const WORLD_SIZES = ["mixed", "long", "short"] as const;
export type WorldChoice = (typeof WORLD_SIZES)[number];

/** Whether an operator changes the membership during the chaos. "mixed" lets the seed choose. */
export const MEMBERS = ["mixed", "fixed", "changing"] as const;
export type MembersChoice = (typeof MEMBERS)[number];

/**
 * What an operator does at the end of a run.
 *
 * - `oldData`: puts an early copy of one server's data directory back.
 * - `mistake`: empties all data directories but one, whose server comes back late with the old data.
 * - `restore`: restores all members from a backup.
 * - `recover`: makes one member a cluster of its own.
 */
export type Ending = "plain" | "oldData" | "mistake" | "restore" | "recover";

export interface SwarmOptions {
  readonly size: WorldSize;
  /** How long things last that take a while, such as cuts and the time until somebody starts a dead server again: this part of the usual. */
  readonly pace: number;
  /** Those that vote. */
  readonly servers: number;
  readonly observers: number;
  readonly clients: number;
  /** Nodes that the first client makes at once, before anything goes wrong. */
  readonly preparedAtOnce: number;
  /** How long faults go on. */
  readonly chaosMs: number;
  readonly tickTimeMs: number;
  /** In ticks: how long a follower may be out of touch with its leader, and so how much a leader's word may be behind. */
  readonly syncLimit: number;
  /** In ticks: the longest session timeout that servers grant. */
  readonly longestSession: number;
  readonly sessionTimeoutMs: number;
  readonly thinkMs: number;
  readonly latencyMs: { readonly fromMs: number; readonly toMs: number };
  /** How long a sync takes at least and at most. */
  readonly syncMs: { readonly fromMs: number; readonly toMs: number };
  /** Clocks run up to this part too fast or too slow. */
  readonly clockDrift: number;
  readonly snapCount: number;
  readonly preAllocKb: number;
  readonly compression: "" | "snappy";
  readonly flushDelayMs: number;
  readonly outstandingLimit: number;
  /** Sessions are local ones until they have an ephemeral. */
  readonly localSessions: boolean;
  /** Clients that will do with a server without a quorum, which then serves them. */
  readonly readers: number;
  /** Mean milliseconds between two faults of a kind. */
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  readonly actions: readonly string[];
  readonly ending: Ending;
  readonly knobs: Knobs;
}

const DRIFT_LIMIT = 0.001;
/** Of worlds in which an ending other than the plain one is possible. */
const ENDING_SHARE = 1 / 2;
/** Of ensembles. */
const LOCAL_SESSIONS_SHARE = 1 / 4;
const READERS_SHARE = 1 / 4;
/** Of mixed worlds. */
const LONG_SHARE = 1 / 64;
/** Of all worlds, for each kind. */
const INNER_SHARE = 0.25;
/** Of ensembles, where the seed chooses. */
const CHANGING_SHARE = 1 / 4;
/** The share of worlds that have each file fault. */
const FILE_FAULT_SHARES = { slowFile: 1 / 2, purge: 1 / 4, damagedFile: 1 / 3, backup: 1 / 3 } as const;

/** All but the mistakes of operators and the modes of servers, which have dice of their own. */
type Drawn = Omit<SwarmOptions, "ending" | "localSessions" | "readers" | "knobs">;

export interface WorldWish {
  readonly servers: number;
  readonly worlds: WorldChoice;
  /** What programs do wrong in every world, whatever the seed leaves out. */
  readonly certain?: readonly InnerFault[];
  readonly members?: MembersChoice;
}

export function drawSwarm(world: World, { servers, worlds, certain = [], members = "mixed" }: WorldWish): SwarmOptions {
  const isLong = world.dice("size").chance(LONG_SHARE) ? worlds !== "short" : worlds === "long";
  const dice = world.dice("swarm");
  const modes = world.dice("modes");
  const localSessions = servers > 1 && modes.chance(LOCAL_SESSIONS_SHARE);
  const readers = servers > 1 && modes.chance(READERS_SHARE) ? 1 : 0;
  const swarm = isLong ? drawLong(dice, servers) : drawShort(dice, servers);
  const faults = {
    ...swarm.faults,
    ...drawInnerFaults(world.dice("inner"), swarm.chaosMs, certain),
    ...drawFileFaults(world.dice("files"), swarm.chaosMs),
  };
  const isChanging = members === "mixed" ? world.dice("members").chance(CHANGING_SHARE) : members === "changing";
  if (isChanging && servers > 1) faults.memberChange = swarm.chaosMs / world.dice("members").between(2, 8);
  // No set of servers stays a minority while the voters change.
  if (faults.memberChange !== undefined) delete faults.damagedFile;
  // A planted throw inside the archive would end the real process of the simulator, as it ends a server's.
  if (faults.ownFault !== undefined) delete faults.backup;
  const ending = drawEnding(world.dice("mistake"), servers, faults);
  return { ...swarm, faults, ending, localSessions, readers, knobs: drawKnobs(world.dice("knobs")) };
}

function drawEnding(dice: Dice, servers: number, faults: SwarmOptions["faults"]): Ending {
  // Unnoticed damage would change what an operator's action leads to.
  if (faults.damagedFile !== undefined) return "plain";
  // Who empties or replaces data directories would have to take the files of a changed membership along.
  const isFixed = faults.memberChange === undefined;
  const possible: Ending[] = [];
  if (servers > 1) possible.push("recover");
  if (servers > 1 && isFixed) possible.push("oldData", "mistake");
  if (isFixed && faults.backup !== undefined) possible.push("restore", "restore", "restore");
  return possible.length > 0 && dice.chance(ENDING_SHARE) ? dice.pick(possible) : "plain";
}

/** The same world with one kind of fault, which is rare and lasts long: so that people can follow what it does. */
export function withOnly(fault: FaultKind, swarm: SwarmOptions): SwarmOptions {
  const faults = { [fault]: swarm.chaosMs };
  return { ...swarm, faults, pace: 1, observers: 0, ending: "plain", knobs: NO_KNOBS };
}

function drawFileFaults(dice: Dice, chaosMs: number): SwarmOptions["faults"] {
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of FILE_FAULTS) {
    if (dice.chance(FILE_FAULT_SHARES[kind])) faults[kind] = chaosMs / dice.between(2, 8);
  }
  return faults;
}

/** Programs that err, in a part of the worlds: the others show what happens without. */
function drawInnerFaults(dice: Dice, chaosMs: number, certain: readonly InnerFault[]): SwarmOptions["faults"] {
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of INNER_FAULTS) {
    if (dice.chance(INNER_SHARE) || certain.includes(kind)) faults[kind] = chaosMs / dice.between(2, 6);
  }
  return faults;
}

function drawLong(dice: Dice, servers: number): Drawn {
  const tickTimeMs = dice.pick([50, 200, 500, 2000]);
  const chaosMs = dice.between(5, 40) * 1000;
  const slowest = dice.pick([0.5, 2, 10, 40]);
  return {
    size: "long",
    pace: 1,
    servers,
    observers: servers > 1 && dice.chance(0.25) ? 1 : 0,
    clients: dice.between(1, 5),
    preparedAtOnce: 1,
    chaosMs,
    tickTimeMs,
    syncLimit: 5,
    longestSession: 20,
    sessionTimeoutMs: Math.max(200, tickTimeMs * dice.between(2, 20)),
    thinkMs: dice.pick([20, 100, 300]),
    latencyMs: { fromMs: slowest / 4, toMs: slowest },
    syncMs: dice.pick([
      { fromMs: 0, toMs: 0.5 },
      { fromMs: 1, toMs: 8 },
      { fromMs: 5, toMs: 60 },
    ]),
    clockDrift: dice.chance(0.5) ? 0 : DRIFT_LIMIT,
    snapCount: dice.pick([2, 10, 50, 300, 100_000]),
    preAllocKb: dice.pick([0, 0, 4, 16]),
    compression: dice.chance(0.2) ? "snappy" : "",
    flushDelayMs: dice.chance(0.2) ? 5 : 0,
    outstandingLimit: dice.pick([1000, 1000, 3]),
    faults: drawFaults(dice, chaosMs),
    actions: drawActions(dice),
  };
}

/** In a short world something must happen, and there must be time for what follows from it. */
function drawShort(dice: Dice, servers: number): Drawn {
  const tickTimeMs = dice.pick([100, 200]);
  const chaosMs = dice.between(1000, 4000);
  const slowest = dice.pick([0.5, 2, 10, 20]);
  const longestSession = 8;
  return {
    size: "short",
    pace: dice.pick([0.1, 0.3, 0.3]),
    servers,
    observers: servers > 1 && dice.chance(0.25) ? dice.between(1, 2) : 0,
    clients: dice.between(1, 3),
    preparedAtOnce: 100,
    chaosMs,
    tickTimeMs,
    syncLimit: dice.pick([2, 3]),
    longestSession,
    sessionTimeoutMs: tickTimeMs * dice.between(2, longestSession),
    thinkMs: dice.pick([10, 30, 100]),
    latencyMs: { fromMs: slowest / 4, toMs: slowest },
    syncMs: dice.pick([
      { fromMs: 0, toMs: 0.5 },
      { fromMs: 1, toMs: 8 },
      { fromMs: 5, toMs: 40 },
    ]),
    clockDrift: dice.chance(0.5) ? 0 : DRIFT_LIMIT,
    snapCount: dice.pick([2, 5, 20, 100, 100_000]),
    preAllocKb: dice.pick([0, 0, 4]),
    compression: dice.chance(0.1) ? "snappy" : "",
    flushDelayMs: dice.chance(0.2) ? 5 : 0,
    outstandingLimit: dice.pick([1000, 1000, 3]),
    faults: drawDenseFaults(dice),
    actions: drawActions(dice),
  };
}

/** Those that end a term, or may lose what a server had. */
const GRAVE: readonly FaultKind[] = [
  "powerFailure",
  "crashPoint",
  "kill",
  "restart",
  "freeze",
  "oneWayCut",
  "isolation",
  "reset",
];

function drawDenseFaults(dice: Dice): SwarmOptions["faults"] {
  const grave = dice.pick(GRAVE);
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of OUTER_FAULTS) {
    const wanted = dice.chance(0.4) || kind === grave;
    const meanMs = dice.pick([500, 1000, 3000]);
    if (wanted) faults[kind] = kind === grave ? Math.min(meanMs, 1000) : meanMs;
  }
  return faults;
}

function drawFaults(dice: Dice, chaosMs: number): SwarmOptions["faults"] {
  const faults: Partial<Record<FaultKind, number>> = {};
  for (const kind of OUTER_FAULTS) {
    const wanted = dice.chance(0.4);
    const meanMs = dice.pick([2000, 5000, 10_000, chaosMs]);
    if (wanted) faults[kind] = meanMs;
  }
  return faults;
}

function drawActions(dice: Dice): string[] {
  const actions = Object.keys(ACTIONS).filter(() => dice.chance(0.7));
  return actions.length > 0 ? actions : ["writeKey", "readKey"];
}

/** As the first lines of a trace say it. */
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
