/** Runs a load with zkload or with Vivarium's load generator, and adds a remark if the generator was the bottleneck. */
import {
  type DriveResult,
  drive,
  type Traffic,
  withSessions,
} from "../../../packages/cli/dist/load-generator/index.js";
import type { Stage } from "./part.ts";
import { hostsOf, network } from "./server-view.ts";
import { type Load, type LoadResult, runLoad } from "./zkload.ts";

/** The CPU utilization above which the load generator may be the bottleneck. */
const BUSY = 0.95;

function judge(stage: Stage, doing: string, busy: number): void {
  if (busy > BUSY) stage.remark(`${stage.part}, ${doing}: the load generator was saturated, so the server may be faster than shown`);
}

/** Runs a load with zkload. `seconds` defaults to the duration in the scale. */
export async function loadServers(
  stage: Stage,
  doing: string,
  servers: readonly { readonly port: number }[],
  load: Omit<Load, "seconds"> & { readonly seconds?: number },
): Promise<LoadResult> {
  stage.doing(doing);
  const ports = servers.map(({ port }) => port);
  const result = await runLoad(stage.zkload, ports, { seconds: stage.scale.seconds, ...load });
  judge(stage, doing, result.busy);
  return result;
}

/** Runs a load with Vivarium's load generator, for workloads that zkload does not support. */
export async function driveServer(
  stage: Stage,
  doing: string,
  server: { readonly port: number },
  { traffic, connections, ...load }: { traffic: Traffic; connections: number; window: number; seconds: number },
): Promise<DriveResult> {
  stage.doing(doing);
  const result = await withSessions(network, hostsOf(server), { count: connections }, (sessions) =>
    drive(sessions, traffic, load),
  );
  judge(stage, doing, result.generatorBusy);
  return result;
}
