/** Group membership workloads: a closed node is never recreated, and no item has two writers at once. */
import { PersistentNode, SetPartitioner } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import type { Exercise } from "./exercise.ts";
import { checkHolders, drawTimeout, writeAsHolder } from "./holders.ts";

const MEMBERS = "/play/members";
const CLOSED = "closed ";
const LONGEST_MS = 2000;

export const persistentNode: Exercise = {
  run: async (context) => {
    const { zk, rng, name, note } = context;
    const path = `${MEMBERS}/${name}-${rng.int(2 ** 31)}`;
    const node = new PersistentNode(zk, path, "1");
    try {
      await node.ready({ timeoutMs: drawTimeout(context) });
      if (rng.chance(0.5)) await node.set("2", { timeoutMs: drawTimeout(context) });
      if (rng.chance(0.3)) await zk.delete(path);
    } finally {
      await node.close();
      if (zk.state === "connected") note(`${CLOSED}${path}`);
    }
  },
  check: (committedHistory, notes) => {
    for (const entry of notes) {
      if (!entry.startsWith(CLOSED)) continue;
      const path = entry.slice(CLOSED.length);
      if (!committedHistory.model.nodes.has(path)) continue;
      committedHistory.report(violation("a closed node stays deleted", `${path} exists again`, path));
    }
  },
};

const ITEMS = ["a", "b", "c"];
const written = (item: string): string => `/play/written-${item}`;

export const setPartitioner: Exercise = {
  setupPaths: ITEMS.map(written),
  run: async (context) => {
    const { zk, rng, sleep, name } = context;
    const partitioner = new SetPartitioner(zk, "/play/partitioned", ITEMS, { name: `${name}-${rng.int(2 ** 31)}` });
    const controller = new AbortController();
    const running = partitioner.run((item, lock) => writeAsHolder(lock, [written(item)], context), controller);
    await Promise.race([running, sleep(rng.ms(0, LONGEST_MS))]);
    controller.abort();
    return running;
  },
  check: (committedHistory) => {
    for (const item of ITEMS) checkHolders(committedHistory, written(item));
  },
};
