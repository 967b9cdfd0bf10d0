import {
  ExtendedOp,
  GetEventsRequest,
  GetEventsResponse,
  OpCode,
  SetWatches2,
  WatchReplayStatus,
} from "@vivarium/core/protocol";
import {
  type BenchmarkResult,
  type LoadSession,
  type RunOptions,
  runStorm,
  runWorkloads,
  storm,
  type Workload,
  workloads,
} from "../../../../packages/cli/src/load-generator/index.ts";
import { warmUp } from "../load-server.ts";
import { HOST, hostsOf, network, viewOf } from "../server-probes.ts";
import { allRounds, halfTheRounds, oneRound, type RunContext, type Suite } from "../suite.ts";
import { withServer } from "../with-server.ts";
import { secureNetwork, withSecureServer } from "./tls.ts";

/** Workloads that other suites measure with zkload. */
const measuredByZkload = ["reads", "writes", "mixed", "sequential"];

const LOAD = { connections: 50, window: 20, sizeBytes: 1024, readPercent: 67 };

/** The number of rounds of the main workloads. The others run once. */
const roundsByWorkload: Record<string, Suite["rounds"]> = {
  children: halfTheRounds,
  expiry: halfTheRounds,
  sizes: halfTheRounds,
  sessions: halfTheRounds,
  watches: allRounds,
  storm: allRounds,
};

function runWorkload(
  context: RunContext,
  workload: Workload,
  servers: Pick<RunOptions, "network" | "hosts" | "process" | "probeAddress">,
): Promise<BenchmarkResult[]> {
  const { sessions, children, seconds } = context.scale;
  return runWorkloads({
    ...servers,
    root: "/bench",
    workloads: [workload],
    settings: { ...LOAD, seconds: seconds / 2, sessions, children },
    signal: new AbortController().signal,
    onProgress: (_, status) => context.setStatus(status),
    onWarning: context.remark,
  });
}

const suiteFor = (workload: Workload): Suite => ({
  name: workload.name,
  about: workload.description,
  roles: ["candidate", "baseline"],
  rounds: roundsByWorkload[workload.name] ?? oneRound,
  run: (context) =>
    withServer(context, async ({ port, pid }) => {
      // The memory per session needs a heap that no load has grown. The suite "opening" has the rate after a warm-up.
      if (workload.name !== "sessions") await warmUp(context, [{ port, pid }], LOAD);
      const results = await runWorkload(context, workload, { network, hosts: hostsOf({ port }), process: viewOf(pid) });
      for (const result of results) if (result.key !== "sessions.open") context.record(result);
    }),
});

const ensembleStorm: Suite = {
  name: "storm-three",
  about: "the reconnect storm on three servers, where the leader revalidates the sessions",
  roles: ["candidate", "baseline"],
  rounds: allRounds,
  async run(context) {
    await using ensemble = await context.target.startEnsemble();
    const { servers } = ensemble;
    await warmUp(context, servers, LOAD);
    for (const result of await runWorkload(context, storm, { network, hosts: hostsOf(...servers) }))
      context.record({ ...result, key: `ensemble.${result.key}`, title: `three servers: ${result.title}` });
  },
};

const secureStorm: Suite = {
  name: "storm-tls",
  about: "the reconnect storm over mutual TLS",
  roles: ["candidate", "baseline"],
  rounds: halfTheRounds,
  run: (context) =>
    withSecureServer(
      context,
      async (_, secure, { port, pid }) => {
        await warmUp(context, [{ port, pid }], LOAD);
        const servers = { network: secureNetwork(), hosts: hostsOf(secure), probeAddress: { host: HOST, port } };
        for (const result of await runWorkload(context, storm, servers))
          context.record({ ...result, key: `tls.${result.key}`, title: `TLS: ${result.title}` });
      },
      // The handshakes can take longer than the default limit of 40 s, after which sessions would expire.
      { maxSessionTimeout: 120_000 },
    ),
};

const replayStorm: Suite = {
  name: "storm-replay",
  about: "the reconnect storm with persistent watches, each of which replays one of 1,000 missed changes",
  roles: ["candidate"],
  rounds: oneRound,
  run: (context) =>
    withServer(context, async (server) => {
      const workload: Workload = { ...storm, run: (workloadContext) => runStorm(workloadContext, restoreAndReplay) };
      for (const result of await runWorkload(context, workload, { network, hosts: hostsOf(server) }))
        context.record({ ...result, key: `replay.${result.key}`, title: `with watch replay: ${result.title}` });
    }),
};

/** Sets persistent watches, and replays the whole history of a new server, which has the creation of each path. */
async function restoreAndReplay(session: LoadSession, paths: string[]): Promise<void> {
  const none = { relativeZxid: 0, dataWatches: [], existWatches: [], childWatches: [], persistentRecursiveWatches: [] };
  const replay = { fromZxid: 1, fromChange: 0, maxReplyBytes: 1 << 20, persistentPaths: paths, recursivePaths: [] };
  const [, reply] = await Promise.all([
    session.call(OpCode.setWatches2, (writer) => SetWatches2.write(writer, { ...none, persistentWatches: paths })),
    session.call(ExtendedOp.getEvents, (writer) => GetEventsRequest.write(writer, replay)),
  ]);
  const { status, events } = GetEventsResponse.read(reply);
  if (status !== WatchReplayStatus.done || events.length !== paths.length)
    throw new Error(`expected a complete replay of ${paths.length} events, got status ${status} with ${events.length}`);
}

/** The suites for the workloads of `vivarium bench`. Each uses new servers and Vivarium's load generator. */
export const workloadSuites: readonly Suite[] = [
  ...workloads.filter(({ name }) => !measuredByZkload.includes(name)).map(suiteFor),
  ensembleStorm,
  secureStorm,
  replayStorm,
];
