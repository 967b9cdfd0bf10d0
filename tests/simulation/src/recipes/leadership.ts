/** Leader election workloads: two leaders never write concurrently. */
import { LeaderLatch, LeaderSelector } from "@vivarium/recipes";
import { checkHolders, drawTimeout, evict, writeAsHolder } from "./lock-holders.ts";
import type { RecipeTest } from "./recipe-test-types.ts";

const SELECTOR_OUTPUT_PATH = "/play/leader-written";
const LONGEST_MS = 2000;

export const leaderSelector: RecipeTest = {
  setupPaths: [SELECTOR_OUTPUT_PATH],
  run: async (context) => {
    const { zk, name, rng, sleep } = context;
    const selector = new LeaderSelector(zk, "/play/leader", { holder: name });
    if (rng.chance(0.2)) return selector.requestHandOver();
    const controller = new AbortController();
    const running = selector.run(
      (leadership) => writeAsHolder(leadership, [SELECTOR_OUTPUT_PATH], context),
      controller,
    );
    await Promise.race([running, sleep(rng.ms(0, LONGEST_MS))]);
    controller.abort();
    return running;
  },
  check: (committedHistory) => checkHolders(committedHistory, SELECTOR_OUTPUT_PATH),
};

const LATCH_OUTPUT_PATH = "/play/latch-written";

export const leaderLatch: RecipeTest = {
  setupPaths: [LATCH_OUTPUT_PATH],
  run: async (context) => {
    const { zk, name, sleep, rng } = context;
    const latch = new LeaderLatch(zk, "/play/latch", { holder: name });
    if (rng.chance(0.15)) return evict(zk, await latch.election.candidates());
    try {
      await writeAsHolder(
        await latch.waitForLeadership({ timeoutMs: drawTimeout(context) }),
        [LATCH_OUTPUT_PATH],
        context,
      );
      // Leave time for a latch that has lost leadership to rejoin the election in the background.
      if (rng.chance(0.2)) await sleep(rng.ms(0, LONGEST_MS));
    } finally {
      await latch.close();
    }
  },
  check: (committedHistory) => checkHolders(committedHistory, LATCH_OUTPUT_PATH),
};
