/** Measures the named workload, prints the result as JSON, and exits the process. */
import process from "node:process";
import { measure } from "./measure.ts";
import type { Regression } from "./measured-cluster.ts";
import { workloads } from "./workloads.ts";

export async function printMeasured(name: string | undefined, regression?: Regression): Promise<void> {
  const workload = workloads.find((workload) => workload.name === name);
  if (workload === undefined) throw new Error(`unknown workload: ${name}`);
  process.stdout.write(JSON.stringify(await measure(workload, regression)), () => process.exit());
}
