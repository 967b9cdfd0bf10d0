import { violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Machine } from "../environment/machine.ts";
import type { PhaseOptions } from "../operations/phase-options.ts";
import { ProbeClient } from "../operations/probe-client.ts";
import { atSyncPhase } from "./sync-phases.ts";

export interface LivenessOptions extends PhaseOptions {
  /** The longest time that a slow disk operation of the fault phase can still take. */
  readonly slowestMs: number;
}

/** Injects a fault, and returns the function that ends it. */
type LastingFault = (server: ServerNode, options: PhaseOptions) => () => void;

const partition =
  (...directions: ("in" | "out")[]): LastingFault =>
  ({ machine }, { sim, servers }) => {
    const links = servers
      .filter((other) => other.machine !== machine)
      .flatMap((other) =>
        directions.map((way): [Machine, Machine] =>
          way === "in" ? [other.machine, machine] : [machine, other.machine],
        ),
      );
    for (const link of links) sim.network.partition(...link);
    return () => {
      for (const link of links) sim.network.heal(...link);
    };
  };

const LASTING_FAULTS: Readonly<Record<string, LastingFault>> = {
  "is killed": (server) => {
    server.kill();
    return server.keepDown();
  },
  "loses power": (server) => {
    server.powerOff();
    return server.keepDown();
  },
  "is paused": ({ machine }) => {
    machine.freeze();
    return () => machine.thaw();
  },
  "has a hung disk": ({ machine }) => {
    machine.disk.hang();
    return () => machine.disk.resume();
  },
  "is partitioned": partition("in", "out"),
  "receives nothing": partition("in"),
  "cannot send": partition("out"),
};

/** The number of times that `syncLimit` may pass: several members can fail in turn as leader or as candidate. */
const SYNC_LIMITS = 4;
/**
 * The waits that do not scale with the tick: the supervisor's delay, a retried connection attempt, the pause before an
 * election and the interval between its notifications.
 */
const FIXED_WAITS_MS = 5000;
/**
 * After a jump of its wall clock, a starting server may take its own log for another program's. It then watches the log
 * for up to this long.
 */
const LOG_WATCH_MS = 10_000;
/** How long the phase waits for the packet that a fault is aimed at. */
const AIM_MS = 1000;
const WRITES = 3;
/** The phase waits for the probation of an emptied voter only up to this `initLimit`. */
const SHORT_INIT_LIMIT = 10;

/**
 * Leaves a minority of the voters faulty for as long as the others need to recover, as TigerBeetle's liveness mode
 * does. A healthy quorum then exists, so all healthy servers must serve and accept writes within a few ticks, however
 * large `initLimit` is. The exceptions are those of {@link mustServe}. Call it right after the fault phase.
 */
export async function checkLiveness(options: LivenessOptions): Promise<void> {
  const { sim, time, servers, swarm, slowestMs } = options;
  const rng = sim.rng("liveness");
  const minority = new Set([await firstVictim(options)]);
  for (let count = 1; count < swarm.servers >> 1; count++) minority.add(rng.pick(servers));
  const endFaults = [...minority].map((server) => {
    const [description, inject] = rng.pick(Object.entries(LASTING_FAULTS));
    sim.trace.add(server.name, "fault", `${description} until the others serve`);
    return inject(server, options);
  });
  const healthy = servers.filter((server) => !minority.has(server));
  await time.advance(LOG_WATCH_MS, () => healthy.every(({ isUp, machine }) => isUp || !machine.clock.hasWallJumped));
  const probe = new ProbeClient(sim, 3, healthy);
  probe.write(WRITES);
  const limitMs = SYNC_LIMITS * swarm.syncLimit * swarm.tickTimeMs + FIXED_WAITS_MS + slowestMs;
  const areServing = (group: readonly ServerNode[]): boolean =>
    probe.createdPaths.length === WRITES && group.every(({ isServing }) => isServing);
  let required = await mustServe(options, healthy);
  // The time starts again for a member whose restriction has ended.
  for (let hasGrown = true; hasGrown;) {
    await time.advance(limitMs, () => areServing(healthy));
    const restrictions = await Promise.all(required.map((server) => server.readRestriction()));
    if (restrictions.some((restriction) => restriction?.epochsLost))
      await time.advance((SHORT_INIT_LIMIT + swarm.syncLimit) * swarm.tickTimeMs, () => areServing(healthy));
    const before = required;
    required = await mustServe(options, healthy);
    hasGrown = required.some((server) => !before.includes(server));
  }
  if (required.length > 0 && !areServing(required)) {
    const what = `${required.map(({ name }) => name).join(", ")} serve without the others`;
    time.report(violation("the system makes progress", `${what}: not within ${limitMs} ms`));
    time.throwIfViolated();
  }
  probe.kill();
  sim.trace.add("-", "phase", "the remaining faults end");
  for (const end of endFaults) end();
}

/**
 * The healthy servers that may not wait for a faulty voter. There are none if the quorum needs a member with a restricted
 * vote. Otherwise only an emptied voter may wait, for `initLimit` and `syncLimit` after its sync.
 */
async function mustServe({ swarm }: PhaseOptions, healthy: readonly ServerNode[]): Promise<ServerNode[]> {
  const restrictions = await Promise.all(healthy.map((server) => server.readRestriction()));
  const isVoter = ({ id }: ServerNode): boolean => id <= swarm.servers;
  const voting = healthy.filter((server, at) => isVoter(server) && restrictions[at] === null && !server.isEmpty);
  if (2 * voting.length <= swarm.servers) return [];
  const isProbationLong = swarm.initLimit > SHORT_INIT_LIMIT;
  return healthy.filter((server, at) => !(isProbationLong && isVoter(server) && restrictions[at]?.epochsLost));
}

/** Chooses the leader, a random server, or a server that is in the middle of a sync. */
async function firstVictim({ sim, time, servers }: PhaseOptions): Promise<ServerNode> {
  const rng = sim.rng("liveness");
  const leader = servers.find(({ role }) => role === "leader");
  if (rng.chance(1 / 3)) return leader ?? rng.pick(servers);
  let victim: ServerNode | undefined;
  atSyncPhase({ sim, rng, servers }, (server) => {
    victim = server;
  });
  leader?.stop();
  await time.advance(AIM_MS, () => victim !== undefined);
  sim.network.deliveryFilter = null;
  return victim ?? rng.pick(servers);
}
