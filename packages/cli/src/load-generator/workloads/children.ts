import { OpCode } from "@vivarium/core/protocol";
import { bodies, childPaths, fillerData } from "../bodies.ts";
import { createEmptyNode, createMany } from "../bulk.ts";
import { repeated } from "../traffic.ts";
import { type BenchmarkResult, microseconds, p50, type Workload } from "../workload.ts";
import { measureLoad } from "./traffic.ts";

/** Measures how getChildren latency scales with the number of children. */
export const children: Workload = {
  name: "children",
  description: "getChildren latency for 10 or more children, with one request in flight",
  async run(context) {
    const results: BenchmarkResult[] = [];
    for (let count = 10; count <= context.settings.children; count *= 10) {
      const parent = await createEmptyNode(context.control, `${context.root}/of-${count}`);
      const paths = childPaths(parent, count);
      await createMany(context.control, count, (index) => paths[index] as string, { data: fillerData(0) });
      const title = `getChildren of ${count.toLocaleString("en-US")} children`;
      const traffic = repeated("getChildren", OpCode.getChildren, bodies.read(parent));
      const { all } = await measureLoad(context, title, traffic, { connections: 1, window: 1 });
      results.push(microseconds(`children.${count}`, `${title}, median`, p50(all)));
    }
    return results;
  },
};
