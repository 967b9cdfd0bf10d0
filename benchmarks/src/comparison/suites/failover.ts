/** Measures what real clients experience in incidents of a three-server ensemble. benchmarks/README.md has the method. */
import { dirname } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { type ClientResult, isUndisturbed, outcomeOf } from "../client-outcome.ts";
import { FAST_FAILOVER, SAMPLE_TIMING, untilFastFailoverApplies } from "../fast-failover.ts";
import { type IncidentClient, IncidentClients } from "../incident-clients.ts";
import { incidentMetrics } from "../incident-table.ts";
import { viewOf } from "../server-probes.ts";
import { slowDiskPrefix, slowDownDisk } from "../slow-disk.ts";
import { allRounds, type RunContext, type Suite } from "../suite.ts";
import type { RunningEnsemble, RunningServer } from "../target.ts";

const PAUSE_MS = 3000;
/** The duration of the other faults that end. It is longer than `syncLimit` ticks and one more tick. */
const FAULT_MS = 15_000;
const SLOW_SYNC_MS = 2500;
const CPU_SHARE = 0.02;
const CPU_CHECK_MS = 5;
/** The time that an operator waits after a restarted member serves, before stopping the next one. */
const RESTART_INTERVAL_MS = 3000;
/** How long all clients must work normally before the fault, and before the measurement ends. */
const QUIET_MS = 3000;
/** The longest wait for the clients to start, and to recover. */
const DEADLINE_MS = 120_000;
const POLL_MS = 250;

interface Scene {
  readonly ensemble: RunningEnsemble;
  readonly leader: RunningServer;
  readonly follower: RunningServer;
}

interface Incident {
  readonly key: string;
  readonly about: string;
  /** The member that fails. An incident without one affects all members alike. */
  readonly fails?: "leader" | "follower";
  /** Whether the failed member never serves again, so that all its clients must leave it. */
  readonly isPermanent?: boolean;
  readonly isPartition?: boolean;
  /** Causes the fault. Resolves when the fault has ended, or when only the clients' recovery remains to be awaited. */
  inject(scene: Scene): unknown;
}

const INCIDENTS: readonly Incident[] = [
  {
    key: "killed",
    about: "the leader is killed",
    fails: "leader",
    isPermanent: true,
    inject: ({ leader }) => leader.kill(),
  },
  {
    key: "stopped",
    about: "the leader hands over on SIGTERM",
    fails: "leader",
    isPermanent: true,
    inject: ({ leader }) => leader.stop(),
  },
  {
    key: "hung",
    about: "the leader hangs",
    fails: "leader",
    isPermanent: true,
    inject: ({ leader }) => process.kill(leader.pid, "SIGSTOP"),
  },
  {
    key: "paused",
    about: `the leader pauses for ${PAUSE_MS / 1000} s`,
    fails: "leader",
    async inject({ leader }) {
      process.kill(leader.pid, "SIGSTOP");
      await wait(PAUSE_MS);
      process.kill(leader.pid, "SIGCONT");
    },
  },
  {
    key: "partitioned",
    about: "the leader is partitioned",
    fails: "leader",
    isPermanent: true,
    isPartition: true,
    async inject({ ensemble, leader }) {
      await ensemble.isolate(leader);
      // Until the leader steps down, a client that has left it can return to it.
      await wait(FAULT_MS);
    },
  },
  {
    key: "throttled",
    about: "the leader is short of CPU",
    fails: "leader",
    inject: ({ leader }) => limitCpu(leader),
  },
  {
    key: "stalled-disk",
    about: "the leader's disk stalls",
    fails: "leader",
    inject: ({ leader }) => slowDownDisk(leader, { syncMs: FAULT_MS, durationMs: FAULT_MS }),
  },
  {
    key: "hung-follower",
    about: "a follower hangs",
    fails: "follower",
    isPermanent: true,
    inject: ({ follower }) => process.kill(follower.pid, "SIGSTOP"),
  },
  {
    key: "slow-disks",
    about: "all disks are slow",
    inject: ({ ensemble }) =>
      Promise.all(
        ensemble.servers.map((server) => slowDownDisk(server, { syncMs: SLOW_SYNC_MS, durationMs: FAULT_MS })),
      ),
  },
  {
    key: "rolling-restart",
    about: "a rolling restart",
    async inject({ ensemble, leader }) {
      for (const follower of ensemble.servers.filter((server) => server !== leader)) {
        await ensemble.restart(follower);
        await wait(RESTART_INTERVAL_MS);
      }
      await ensemble.restart(leader);
    },
  },
];

/** One suite for each incident, so that an incident can be run and published alone. `--only failover` selects all. */
export const failoverSuites: readonly Suite[] = INCIDENTS.map((incident) => {
  const info = { name: `failover.${incident.key}`, about: incident.about };
  return {
    ...info,
    roles: ["candidate", "baseline"],
    rounds: allRounds,
    async run(context) {
      const clients = await withEnsemble(context, incident, (scene) => measure(context, incident, scene));
      context.recordClients(clients);
      for (const metric of incidentMetrics(info, clients)) context.record(metric);
    },
  };
});

async function withEnsemble<T>(
  { target, zkload }: RunContext,
  { isPartition = false }: Incident,
  work: (scene: Scene) => Promise<T>,
): Promise<T> {
  const ensemble = await target.startEnsemble(target.isJvm === true ? SAMPLE_TIMING : FAST_FAILOVER, {
    commandPrefix: await slowDiskPrefix(dirname(zkload)),
    hasNamespaces: isPartition,
    measuresStalls: false,
  });
  try {
    const leader = await ensemble.leader();
    const follower = ensemble.servers.find((server) => server !== leader);
    if (follower === undefined) throw new RangeError("expected a follower");
    // With --compare, the baseline is a commit that may not have the setting.
    if (target.role === "candidate") await untilFastFailoverApplies(leader);
    return await work({ ensemble, leader, follower });
  } finally {
    // A stopped process does not handle the SIGTERM that `end` sends.
    await Promise.all(ensemble.servers.map((server) => server.kill()));
    await ensemble.end();
  }
}

async function measure({ target, setStatus }: RunContext, incident: Incident, scene: Scene): Promise<ClientResult[]> {
  const clients = new IncidentClients(scene.ensemble.servers);
  try {
    setStatus("starting the clients");
    await clients.start(target);
    await untilReady(clients);

    setStatus(incident.about);
    const fromMs = Date.now();
    await incident.inject(scene);

    setStatus("waiting for the clients to recover");
    const isOnFailedMember = ({ server }: IncidentClient) => server === (incident.fails && scene[incident.fails]);
    // An idle client of a hung member looks undisturbed until its own timeout.
    const hasYetToLeave = (client: IncidentClient) =>
      incident.isPermanent === true &&
      isOnFailedMember(client) &&
      !outcomeOf(client.events, { fromMs, toMs: Date.now() }).disconnected;
    await wait(QUIET_MS);
    const unrecovered = await waitForAll(clients, (client) => isQuiet(client) && !hasYetToLeave(client));
    const toMs = Date.now();
    return clients.all.map((client) => ({
      library: client.library,
      sessionTimeoutMs: client.sessionTimeoutMs,
      isWriter: client.isWriter,
      isOnFailedMember: isOnFailedMember(client),
      ...outcomeOf(client.events, { fromMs, toMs }),
      unrecovered: unrecovered.includes(client),
    }));
  } finally {
    clients.stop();
  }
}

const isQuiet = ({ events }: IncidentClient) =>
  isUndisturbed(events, { fromMs: Date.now() - QUIET_MS, toMs: Date.now() });

/** @throws Error if a client does not start, or may no longer be on its member. */
async function untilReady(clients: IncidentClients): Promise<void> {
  const namesOf = (some: readonly IncidentClient[]) => some.map(({ name }) => name).join(", ");
  const isReady = ({ events }: IncidentClient) =>
    events.some(({ type, atMs }) => type === "ready" && atMs < Date.now() - QUIET_MS);
  const late = await waitForAll(clients, (client) => isReady(client) && isQuiet(client));
  if (late.length > 0) throw new Error(`these clients were not ready after ${DEADLINE_MS} ms: ${namesOf(late)}`);
  const moved = clients.all.filter(({ events }) => outcomeOf(events, { fromMs: 0, toMs: Date.now() }).disconnected);
  if (moved.length > 0)
    throw new Error(`these clients were disconnected before the incident: ${namesOf(moved)}. Use an idle machine.`);
}

/** Waits until the condition holds for all clients at once. At the deadline, returns those for which it does not. */
async function waitForAll(clients: IncidentClients, condition: (client: IncidentClient) => boolean) {
  const deadlineMs = performance.now() + DEADLINE_MS;
  for (;;) {
    clients.checkRunning();
    const remaining = clients.all.filter((client) => !condition(client));
    if (remaining.length === 0 || performance.now() > deadlineMs) return remaining;
    await wait(POLL_MS);
  }
}

/**
 * Suspends a server whenever it has used more than its share of a core, as a container's CPU limit does.
 *
 * @throws Error if the server never reached the limit.
 */
async function limitCpu({ pid }: RunningServer): Promise<void> {
  const view = viewOf(pid);
  const [startMs, startSeconds] = [performance.now(), view.cpuSeconds()];
  let wasLimited = false;
  for (let elapsedMs = 0; elapsedMs < FAULT_MS; elapsedMs = performance.now() - startMs) {
    const isOverLimit = (view.cpuSeconds() - startSeconds) * 1000 > elapsedMs * CPU_SHARE;
    process.kill(pid, isOverLimit ? "SIGSTOP" : "SIGCONT");
    wasLimited ||= isOverLimit;
    await wait(CPU_CHECK_MS);
  }
  process.kill(pid, "SIGCONT");
  if (!wasLimited) throw new Error(`the leader never used more than ${CPU_SHARE} cores`);
}
