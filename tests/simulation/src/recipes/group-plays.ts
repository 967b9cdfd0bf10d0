/** Members come and go: what was closed never comes back, and no item has two who write for it. */
import { PersistentNode, SetPartitioner } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { checkHolders, someTimeout, writeAsHolder } from "./holders.ts";
import type { Play } from "./play.ts";

const MEMBERS = "/play/members";
const CLOSED = "closed ";
const LONGEST_MS = 2000;

export const persistentNode: Play = {
  play: async (player) => {
    const { zk, dice, name, note } = player;
    const path = `${MEMBERS}/${name}-${dice.int(2 ** 31)}`;
    const node = new PersistentNode(zk, path, "1");
    try {
      await node.ready({ timeoutMs: someTimeout(player) });
      if (dice.chance(0.5)) await node.set("2", { timeoutMs: someTimeout(player) });
      if (dice.chance(0.3)) await zk.delete(path);
    } finally {
      await node.close();
      if (zk.state === "connected") note(`${CLOSED}${path}`);
    }
  },
  check: (truth, notes) => {
    for (const promise of notes) {
      if (!promise.startsWith(CLOSED)) continue;
      const path = promise.slice(CLOSED.length);
      if (!truth.model.nodes.has(path)) continue;
      truth.report(violation("what was closed stays gone", `${path} is there again`, path));
    }
  },
};

const ITEMS = ["a", "b", "c"];
const written = (item: string): string => `/play/written-${item}`;

export const setPartitioner: Play = {
  stage: ITEMS.map(written),
  play: async (player) => {
    const { zk, dice, sleep, name } = player;
    const partitioner = new SetPartitioner(zk, "/play/partitioned", ITEMS, { name: `${name}-${dice.int(2 ** 31)}` });
    const controller = new AbortController();
    const running = partitioner.run((item, lock) => writeAsHolder(lock, [written(item)], player), controller);
    await Promise.race([running, sleep(dice.ms(0, LONGEST_MS))]);
    controller.abort();
    return running;
  },
  check: (truth) => {
    for (const item of ITEMS) checkHolders(truth, written(item));
  },
};
