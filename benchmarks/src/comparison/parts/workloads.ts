import { runWorkloads, type Workload, workloads } from "../../../../packages/cli/dist/load-generator/index.js";
import { fewerTurns, oneTurn, type Part } from "../part.ts";
import { hostsOf, network, viewOf } from "../server-view.ts";
import { withServer } from "../with-server.ts";

/** Workloads that other suites measure with zkload. */
const elsewhere = ["reads", "writes", "mixed", "sequential"];

/** Workloads that have a goal. */
const judged = ["children", "expiry"];

const partOf = (workload: Workload): Part => ({
  name: workload.name,
  about: workload.about,
  roles: ["ours", "theirs"],
  turns: judged.includes(workload.name) ? fewerTurns : oneTurn,
  run: (stage) =>
    withServer(stage, async ({ port, pid }) => {
      const { sessions, children, seconds } = stage.scale;
      const figures = await runWorkloads({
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
        onProgress: (_, doing) => stage.doing(doing),
        onRemark: stage.remark,
      });
      for (const figure of figures) stage.record(figure);
    }),
});

/** One suite for each workload of `vivarium bench`. Each uses a new server and Vivarium's load generator. */
export const workloadParts: readonly Part[] = workloads.filter(({ name }) => !elsewhere.includes(name)).map(partOf);
