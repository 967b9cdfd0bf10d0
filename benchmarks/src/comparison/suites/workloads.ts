import { runWorkloads, type Workload, workloads } from "../../../../packages/cli/dist/load-generator/index.js";
import { hostsOf, network, viewOf } from "../server-probes.ts";
import { halfTheRounds, oneRound, type Suite } from "../suite.ts";
import { withServer } from "../with-server.ts";

/** Workloads that other suites measure with zkload. */
const measuredByZkload = ["reads", "writes", "mixed", "sequential"];

/** Workloads that have a goal. */
const withGoals = ["children", "expiry"];

const suiteFor = (workload: Workload): Suite => ({
  name: workload.name,
  about: workload.description,
  roles: ["candidate", "baseline"],
  rounds: withGoals.includes(workload.name) ? halfTheRounds : oneRound,
  run: (context) =>
    withServer(context, async ({ port, pid }) => {
      const { sessions, children, seconds } = context.scale;
      const results = await runWorkloads({
        network,
        hosts: hostsOf({ port }),
        root: "/bench",
        workloads: [workload],
        settings: {
          connections: 50,
          window: 20,
          sizeBytes: 1024,
          readPercent: 67,
          seconds: seconds / 2,
          sessions,
          children,
        },
        signal: new AbortController().signal,
        process: viewOf(pid),
        onProgress: (_, status) => context.setStatus(status),
        onWarning: context.remark,
      });
      for (const result of results) context.record(result);
    }),
});

/** One suite for each workload of `vivarium bench`. Each uses a new server and Vivarium's load generator. */
export const workloadSuites: readonly Suite[] = workloads
  .filter(({ name }) => !measuredByZkload.includes(name))
  .map(suiteFor);
