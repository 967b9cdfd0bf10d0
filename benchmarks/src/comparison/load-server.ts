/** Runs a load with zkload or with Vivarium's load generator, and adds a remark if the generator was the bottleneck. */
import {
  type DriveResult,
  drive,
  type Traffic,
  withSessions,
} from "../../../packages/cli/dist/load-generator/index.js";
import { hostsOf, network } from "./server-probes.ts";
import type { RunContext } from "./suite.ts";
import { type Load, type LoadResult, runLoad } from "./zkload.ts";

/** The CPU utilization above which the load generator may be the bottleneck. */
const BUSY = 0.95;

function remarkIfSaturated(context: RunContext, activity: string, busy: number): void {
  if (busy > BUSY)
    context.remark(
      `${context.suite}, ${activity}: the load generator was saturated, so the server may be faster than shown`,
    );
}

/** Runs a load with zkload. `seconds` defaults to the duration in the scale. */
export async function loadServers(
  context: RunContext,
  activity: string,
  servers: readonly { readonly port: number }[],
  load: Omit<Load, "seconds"> & { readonly seconds?: number },
): Promise<LoadResult> {
  context.setStatus(activity);
  const ports = servers.map(({ port }) => port);
  const result = await runLoad(context.zkload, ports, { seconds: context.scale.seconds, ...load });
  remarkIfSaturated(context, activity, result.busy);
  return result;
}

/** Runs a load with Vivarium's load generator, for workloads that zkload does not support. */
export async function driveServer(
  context: RunContext,
  activity: string,
  server: { readonly port: number },
  { traffic, connections, ...load }: { traffic: Traffic; connections: number; window: number; seconds: number },
): Promise<DriveResult> {
  context.setStatus(activity);
  const result = await withSessions(network, hostsOf(server), { count: connections }, (sessions) =>
    drive(sessions, traffic, load),
  );
  remarkIfSaturated(context, activity, result.generatorCpuUtilization);
  return result;
}
