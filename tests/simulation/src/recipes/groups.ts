/** Group membership workloads: a closed node is never recreated, and no item has two writers at once. */
import { PersistentNode, SetPartitioner } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { checkHolders, drawTimeout, writeAsHolder } from "./lock-holders.ts";
import type { RecipeTest } from "./recipe-test-types.ts";

const MEMBERS = "/play/members";
const CLOSED = "closed ";
const LONGEST_MS = 2000;

export const persistentNode: RecipeTest = {
  run: async (context) => {
    const { zk, rng, name, recordResult } = context;
    const path = `${MEMBERS}/${name}-${rng.int(2 ** 31)}`;
    const node = new PersistentNode(zk, path, "1");
    try {
      await node.start({ timeoutMs: drawTimeout(context) });
      if (rng.chance(0.5)) await node.set("2", { timeoutMs: drawTimeout(context) });
      if (rng.chance(0.3)) await zk.delete(path);
    } finally {
      await node.close();
      if (zk.state === "connected") recordResult(`${CLOSED}${path}`);
    }
  },
  check: (committedHistory, results) => {
    for (const entry of results) {
      if (!entry.startsWith(CLOSED)) continue;
      const path = entry.slice(CLOSED.length);
      if (!committedHistory.model.nodes.has(path)) continue;
      committedHistory.report(violation("a closed node stays deleted", `${path} exists again`, path));
    }
  },
};

const ITEMS = ["a", "b", "c"];
const outputPathOf = (item: string): string => `/play/written-${item}`;

export const setPartitioner: RecipeTest = {
  setupPaths: ITEMS.map(outputPathOf),
  run: async (context) => {
    const { zk, rng, sleep, name } = context;
    const partitioner = new SetPartitioner(zk, "/play/partitioned", ITEMS, { name: `${name}-${rng.int(2 ** 31)}` });
    const controller = new AbortController();
    const running = partitioner.run((item, lock) => writeAsHolder(lock, [outputPathOf(item)], context), controller);
    await Promise.race([running, sleep(rng.ms(0, LONGEST_MS))]);
    controller.abort();
    return running;
  },
  check: (committedHistory) => {
    for (const item of ITEMS) checkHolders(committedHistory, outputPathOf(item));
  },
};
