/** Runs a load with zkload or with Vivarium's load generator, and adds a remark if the generator was the bottleneck. */
import {
  type DriveResult,
  drive,
  microseconds,
  opsPerSecond,
  type Traffic,
  withSessions,
} from "../../../packages/cli/src/load-generator/index.ts";
import { hostsOf, network } from "./server-probes.ts";
import { hasStoppedRising, JVM_SPAN_SECONDS, rateOfOneSecond, SPAN_SECONDS } from "./steady-rate.ts";
import type { RunContext } from "./suite.ts";
import { type Load, type LoadedServer, type LoadResult, runLoad } from "./zkload.ts";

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
  servers: readonly LoadedServer[],
  load: Omit<Load, "seconds"> & { readonly seconds?: number },
): Promise<LoadResult> {
  context.setStatus(activity);
  const result = await runLoad(context.zkload, servers, { seconds: context.scale.seconds, ...load });
  remarkIfSaturated(context, activity, result.busy);
  if (result.sustained === false)
    context.remark(
      `${context.suite}, ${activity}: the server did not sustain ${load.ratePerSecond} requests per second`,
    );
  return result;
}

/** Records the throughput under `key`, and the CPU time per request under `key.cpu` and `key.main`. */
export function recordThroughputAndCpu(
  { record, target }: RunContext,
  { key, title }: { key: string; title: string },
  result: LoadResult,
): void {
  record(opsPerSecond(key, title, result.ops_s));
  record(microseconds(`${key}.cpu`, `${title}, CPU time per request`, result.cpu_us));
  if (target.isJvm !== true)
    record(microseconds(`${key}.main`, `${title}, main-thread CPU time per request`, result.main_cpu_us));
}

/**
 * Warms up the JIT compilers with loads of one second until the throughput stops rising. Adds a remark if it is still
 * rising after `scale.warmUpSeconds`.
 */
export async function warmUpWith(context: RunContext, measureOneSecond: () => Promise<number>): Promise<void> {
  const { warmUpSeconds } = context.scale;
  const span = context.target.isJvm === true ? JVM_SPAN_SECONDS : SPAN_SECONDS;
  const rates: number[] = [];
  while (!hasStoppedRising(rates, span)) {
    if (rates.length >= warmUpSeconds)
      return context.remark(
        `${context.suite}: the warm-up ended after ${warmUpSeconds} s, before the throughput was stable`,
      );
    context.setStatus(`warming up, ${rates.length} s`);
    rates.push(await measureOneSecond());
  }
}

/** Warms up the servers with zkload. See {@link warmUpWith}. */
export function warmUp(
  context: RunContext,
  servers: readonly LoadedServer[],
  load: Omit<Load, "seconds">,
): Promise<void> {
  const oneSecond = { ...load, seconds: 1, leadInSeconds: 0 };
  return warmUpWith(context, async () => (await runLoad(context.zkload, servers, oneSecond)).ops_s);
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

/** Warms up the server with Vivarium's load generator. See {@link warmUpWith}. */
export function warmUpWithTraffic(
  context: RunContext,
  server: { readonly port: number },
  { traffic, connections, window }: { traffic: Traffic; connections: number; window: number },
): Promise<void> {
  const oneSecond = { window, seconds: 1, warmUpSeconds: 0 };
  return withSessions(network, hostsOf(server), { count: connections }, (sessions) =>
    warmUpWith(context, async () => (await drive(sessions, traffic, oneSecond)).perSecond),
  );
}

/** Warms up servers by repeating a step, such as opening and closing some sessions. See {@link warmUpWith}. */
export function warmUpByRepeating(context: RunContext, step: () => Promise<unknown>): Promise<void> {
  return warmUpWith(context, () => rateOfOneSecond(step));
}
