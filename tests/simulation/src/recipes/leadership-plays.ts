/** Leaders: whatever happens, no two of them write. */
import { LeaderLatch, LeaderSelector } from "@vivarium/recipes";
import { checkHolders, evict, someTimeout, writeAsHolder } from "./holders.ts";
import type { Play } from "./play.ts";

const WRITTEN = "/play/leader-written";
const LONGEST_MS = 2000;

export const leaderSelector: Play = {
  stage: [WRITTEN],
  play: async (player) => {
    const { zk, name, dice, sleep } = player;
    const selector = new LeaderSelector(zk, "/play/leader", { holder: name });
    if (dice.chance(0.2)) return selector.requestHandOver();
    const controller = new AbortController();
    const running = selector.run((leadership) => writeAsHolder(leadership, [WRITTEN], player), controller);
    await Promise.race([running, sleep(dice.ms(0, LONGEST_MS))]);
    controller.abort();
    return running;
  },
  check: (truth) => checkHolders(truth, WRITTEN),
};

const LATCH_WRITTEN = "/play/latch-written";

export const leaderLatch: Play = {
  stage: [LATCH_WRITTEN],
  play: async (player) => {
    const { zk, name, sleep, dice } = player;
    const latch = new LeaderLatch(zk, "/play/latch", { holder: name });
    if (dice.chance(0.15)) return evict(zk, await latch.election.candidates());
    try {
      await writeAsHolder(await latch.waitForLeadership({ timeoutMs: someTimeout(player) }), [LATCH_WRITTEN], player);
      // Whoever has lost it stands as a candidate again, in the background.
      if (dice.chance(0.2)) await sleep(dice.ms(0, LONGEST_MS));
    } finally {
      await latch.close();
    }
  },
  check: (truth) => checkHolders(truth, LATCH_WRITTEN),
};
