import { errorName } from "@vivarium/core/protocol";
import { childPaths, fillerData } from "../bodies.ts";
import { createMany, withSessions } from "../bulk.ts";
import { type DriveResult, drive, type Traffic } from "../run-load.ts";
import { readsAndWrites } from "../traffic.ts";
import {
  type BenchmarkResult,
  microseconds,
  opsPerSecond,
  p50,
  p99,
  type Workload,
  type WorkloadContext,
} from "../workload.ts";

/** Number of nodes that the read and write workloads use. */
const KEYS = 1000;
/** Above this CPU utilization, the load generator may be the bottleneck. */
const CPU_BOUND_THRESHOLD = 0.95;

/**
 * Opens sessions and runs one load over them.
 *
 * @throws Error if any request fails, because the results would be invalid
 */
export async function measureLoad(
  context: WorkloadContext,
  activity: string,
  traffic: Traffic,
  load: Partial<WorkloadContext["settings"]> = {},
): Promise<DriveResult> {
  const { connections, window, seconds } = { ...context.settings, ...load };
  const { network, hosts, signal, onProgress, onWarning } = context;
  const result = await withSessions(network, hosts, { count: connections }, (sessions) =>
    drive(sessions, traffic, { window, seconds, signal, onProgress: (fraction) => onProgress(activity, fraction) }),
  );
  if (result.errors.size > 0) {
    const list = [...result.errors].map(([code, count]) => `${count} × ${errorName(code)}`).join(", ");
    throw new Error(`${activity}: some requests failed (${list})`);
  }
  if (result.generatorCpuUtilization > CPU_BOUND_THRESHOLD)
    onWarning(`${activity}: the load generator was CPU-bound, so the server may be faster than reported`);
  return result;
}

/** Creates the nodes that the load reads and writes. */
export async function createKeys(context: WorkloadContext, count: number, sizeBytes: number): Promise<string[]> {
  const paths = childPaths(context.root, count);
  await createMany(context.control, count, (index) => paths[index] as string, { data: fillerData(sizeBytes) });
  return paths;
}

const throughputMixes = [
  { name: "reads", title: "reads", readPercent: () => 100 },
  { name: "writes", title: "writes", readPercent: () => 0 },
  { name: "mixed", title: "reads and writes", readPercent: (context: WorkloadContext) => context.settings.readPercent },
] as const;

export const throughputWorkloads: Workload[] = throughputMixes.map(({ name, title, readPercent }) => ({
  name,
  description: `${title} with many requests in flight: throughput and 99th percentile`,
  async run(context) {
    const { sizeBytes } = context.settings;
    const paths = await createKeys(context, KEYS, sizeBytes);
    const mix = { readPercent: readPercent(context), sizeBytes };
    const result = await measureLoad(context, title, readsAndWrites(paths, mix));
    return [opsPerSecond(name, title, result.perSecond), ...percentiles(name, title, result)];
  },
}));

function percentiles(name: string, title: string, { byKind }: DriveResult): BenchmarkResult[] {
  return [...byKind]
    .filter(([, { count }]) => count > 0)
    .map(([kind, histogram]) =>
      microseconds(`${name}.${kind}.p99`, `${title}: 99th percentile ${kind} latency`, p99(histogram)),
    );
}

export const sequential: Workload = {
  name: "sequential",
  description: "median read and write latency with one connection and one request in flight",
  async run(context) {
    const { sizeBytes } = context.settings;
    const paths = await createKeys(context, KEYS, sizeBytes);
    const results: BenchmarkResult[] = [];
    for (const [kind, readPercent] of [
      ["read", 100],
      ["write", 0],
    ] as const) {
      const title = `one ${kind} at a time`;
      const traffic = readsAndWrites(paths, { readPercent, sizeBytes });
      const { all } = await measureLoad(context, title, traffic, { connections: 1, window: 1 });
      results.push(microseconds(`sequential.${kind}`, `${title}, median`, p50(all)));
    }
    return results;
  },
};
