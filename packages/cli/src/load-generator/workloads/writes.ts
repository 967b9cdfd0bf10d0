import { fillerData } from "../bodies.ts";
import { createMany } from "../bulk.ts";
import { clickHouse, clickHouseNodes, ephemerals, multis } from "../traffic.ts";
import { microseconds, opsPerSecond, p99, type Workload } from "../workload.ts";
import { createKeys, measureLoad } from "./traffic.ts";

/** Number of nodes that the multi workload updates. */
const KEYS = 1000;
const VALUE_BYTES = 100;

export const multi: Workload = {
  name: "multi",
  description: "multis of ten setData operations with 100 B each",
  async run(context) {
    const paths = await createKeys(context, KEYS, VALUE_BYTES);
    const title = "multis of 10 setData";
    const { perSecond, all } = await measureLoad(context, title, multis(paths, VALUE_BYTES));
    return [opsPerSecond("multi", title, perSecond), microseconds("multi.p99", `${title}: 99th percentile`, p99(all))];
  },
};

export const ephemeral: Workload = {
  name: "ephemerals",
  description: "creating and deleting ephemeral nodes",
  async run(context) {
    const title = "creates and deletes of ephemerals";
    const { perSecond, all } = await measureLoad(context, title, ephemerals(context.root));
    return [
      opsPerSecond("ephemerals", title, perSecond),
      microseconds("ephemerals.p99", `${title}: 99th percentile`, p99(all)),
    ];
  },
};

export const replicas: Workload = {
  name: "clickhouse",
  description: "the request mix of a replicated ClickHouse table, 70% multis",
  async run(context) {
    const nodes = clickHouseNodes(context.root, context.settings.connections);
    await createMany(context.control, nodes.length, (index) => nodes[index] as string, { data: fillerData(10) });
    const title = "a ClickHouse-like mix, 70 % multis";
    const { perSecond, all } = await measureLoad(context, title, clickHouse(context.root));
    return [
      opsPerSecond("clickhouse", title, perSecond),
      microseconds("clickhouse.p99", `${title}: 99th percentile`, p99(all)),
    ];
  },
};
