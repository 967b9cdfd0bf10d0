/** Measures incidents of an ensemble at production size, in containers. benchmarks/README.md has the method. */
import { dirname } from "node:path";
import { megabytes, seconds } from "../../../../packages/cli/src/load-generator/index.ts";
import { CrowdClients } from "../crowd-clients.ts";
import { type Deployment, withDeployedEnsemble } from "../deployment.ts";
import { counted, ENDINGS, growTree } from "../grow.ts";
import { halfTheRounds, type RunContext, type Suite, scaledCount } from "../suite.ts";
import type { RunningEnsemble, RunningServer } from "../target.ts";
import { filledPath } from "./memory.ts";

const LIMIT_MEGABYTES = 1024;
const CLIENTS = 9000;
const CLIENTS_PER_STEP = 100;
/** Each client also watches one znode that all clients share. */
const OWN_WATCHES = 20;
const ROLLING_RESTARTS = 3;
const RECOVERY_DEADLINE_MS = 120_000;

interface Scene {
  readonly context: RunContext;
  readonly deployment: Deployment;
  readonly ensemble: RunningEnsemble;
  readonly clients: CrowdClients;
}

interface Incident {
  readonly key: string;
  readonly title: string;
  /** Each step stops one member, and runs only if all clients have recovered from the step before. */
  steps(scene: Scene, leader: number): (() => Promise<void>)[];
}

const INCIDENTS: readonly Incident[] = [
  {
    key: "rolling-restart",
    title: "three rolling restarts",
    steps(scene, leader) {
      const members = [...scene.ensemble.servers.keys()].filter((member) => member !== leader).concat(leader);
      const round = members.map((member) => () => restart(scene, member));
      return Array.from({ length: ROLLING_RESTARTS }, () => round).flat();
    },
  },
  {
    key: "killed",
    title: "the leader is killed",
    steps: (scene, leader) => [
      () =>
        restart(scene, leader, async (server) => {
          await server.kill();
          await scene.clients.untilRecovered(RECOVERY_DEADLINE_MS);
        }),
    ],
  },
];

export const crowdSuites: readonly Suite[] = INCIDENTS.map((incident) => ({
  name: `crowd.${incident.key}`,
  about: `three members in 1 GiB each, 9,000 TLS clients: ${incident.title}; runs only if --only names it`,
  roles: ["candidate", "baseline"],
  isOptIn: true,
  rounds: halfTheRounds,
  run: (context) =>
    withDeployedEnsemble(context, LIMIT_MEGABYTES, async (deployment, ensemble) => {
      using clients = await CrowdClients.start(dirname(context.zkload), deployment.addresses);
      await measure({ context, deployment, ensemble, clients }, incident);
    }),
}));

async function measure(scene: Scene, incident: Incident): Promise<void> {
  const { context, deployment, ensemble, clients } = scene;
  const leaderNow = async () => ensemble.servers.indexOf(await ensemble.leader());
  const clientCount = await populate(scene, await leaderNow());
  const steps = incident.steps(scene, await leaderNow());
  let report = await clients.untilRecovered(RECOVERY_DEADLINE_MS);
  await clients.reset();
  let stops = 0;
  for (const step of steps) {
    if (report.pending > 0) break;
    context.setStatus(`${incident.title}: stop ${++stops} of ${steps.length}`);
    const failure = await step().catch((error: Error) => error);
    report = await clients.untilRecovered(RECOVERY_DEADLINE_MS);
    if (failure === undefined) continue;
    context.remark(
      `the crowd ended in "${incident.title}", because a member did not serve again: ${failure.message.split("\n")[0]}`,
    );
    break;
  }
  const { disconnections, expiredSessions, longestPauseMs, longestDelayMs, cpuPercent, pending } = report;
  const [key, title] = [`crowd.${incident.key}`, `crowd, ${incident.title}`];
  const results = [
    counted(`${key}.clients`, `${title}: clients`, "more", clientCount),
    counted(`${key}.stops`, `${title}: members stopped, of ${steps.length}`, "more", stops),
    counted(
      `${key}.disconnections`,
      `${title}: disconnections from members that were not stopped`,
      "less",
      disconnections,
    ),
    counted(`${key}.expired`, `${title}: expired sessions`, "less", expiredSessions),
    counted(`${key}.unrecovered`, `${title}: clients that had not recovered`, "less", pending),
    seconds(`${key}.pause`, `${title}: longest pause`, longestPauseMs / 1000),
    megabytes(`${key}.peak`, `${title}: peak memory of a member`, deployment.peakMegabytes),
    seconds(`${key}.generator`, `${title}: longest delay in the load generator`, longestDelayMs / 1000),
    counted(`${key}.generator-cpu`, `${title}: CPU of the load generator, in % of a core`, "less", cpuPercent),
  ];
  for (const result of results) context.record(result);
  if (deployment.hasLostServer)
    context.remark(`in "${incident.title}", a member that was not stopped was killed or exited`);
}

/**
 * Creates the tree, and starts the clients. Returns their number.
 *
 * @throws Error if the tree does not fit
 */
async function populate({ context, deployment, clients }: Scene, leader: number): Promise<number> {
  context.setStatus("filling");
  const tree = await growTree(deployment, leader, context.scale.znodes);
  if (tree.ending !== "bound")
    throw new Error(`the creation of the znodes ${ENDINGS[tree.ending]}, at ${tree.count}; lower --znodes`);
  context.setStatus("starting the clients");
  const total = scaledCount(context.scale, CLIENTS);
  const watchesOf = (client: number) => [
    filledPath(0),
    ...Array.from({ length: OWN_WATCHES }, (_, at) => filledPath(1 + ((client * OWN_WATCHES + at) % (tree.count - 1)))),
  ];
  let count = 0;
  while (count < total) {
    const watches = Array.from({ length: Math.min(CLIENTS_PER_STEP, total - count) }, () => watchesOf(count++));
    if ((await clients.add(watches, RECOVERY_DEADLINE_MS)).pending > 0) break;
  }
  return count;
}

/** Restarts a member. It is stopped gracefully, unless `stop` has already ended its first process. */
async function restart(
  { deployment, ensemble, clients }: Scene,
  member: number,
  stop = async (_: RunningServer) => {},
): Promise<void> {
  const server = ensemble.servers[member] as RunningServer;
  await clients.setMember(member, "stopped");
  deployment.setProcess(member, undefined);
  await stop(server);
  deployment.setProcess(member, (await ensemble.restart(server)).pid);
  await clients.setMember(member, "serving");
}
