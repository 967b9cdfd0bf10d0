/** Leader election workloads: two leaders never write concurrently. */
import { LeaderLatch, LeaderSelector } from "@vivarium/recipes";
import { checkHolders, evictFirst, writeAsHolder } from "./lock-holders.ts";
import { PlannedError, type RecipeTest } from "./recipe-test-types.ts";
import { eventually, runForAWhile, withinDeadline } from "./waiting.ts";

const SELECTOR_OUTPUT_PATH = "/play/leader-written";
const LONGEST_MS = 2000;
const SERVICE_TERM_MS = 200;

export const leaderSelector: RecipeTest = {
  setupPaths: [SELECTOR_OUTPUT_PATH],
  run: async (context) => {
    const { zk, name, rng } = context;
    const selector = new LeaderSelector(zk, "/play/leader", { holder: name });
    if (rng.chance(0.2)) return selector.requestHandOver();
    return runForAWhile(context, LONGEST_MS, (options) =>
      selector.run((leadership) => writeAsHolder(leadership, [SELECTOR_OUTPUT_PATH], context), options),
    );
  },
  /** The selector must still campaign after the faults. */
  serve: async (context) => {
    const selector = new LeaderSelector(context.zk, "/play/leader-service", { holder: context.name });
    const controller = new AbortController();
    let terms = 0;
    const lead = (): Promise<void> => {
      terms++;
      return context.sleep(SERVICE_TERM_MS);
    };
    const expectAnotherTerm = async (): Promise<void> => {
      await context.untilHealed();
      const before = terms;
      await eventually(context, "the selector leads again", () => terms > before);
      controller.abort();
    };
    await Promise.all([selector.run(lead, { signal: controller.signal }), expectAnotherTerm()]);
  },
  check: (committedHistory) => checkHolders(committedHistory, SELECTOR_OUTPUT_PATH),
};

const LATCH = "/play/leader-latch";
const LATCH_OUTPUT_PATH = "/play/latch-written";

export const leaderLatch: RecipeTest = {
  setupPaths: [LATCH_OUTPUT_PATH],
  run: async (context) => {
    const { zk, name, sleep, rng } = context;
    const latch = new LeaderLatch(zk, LATCH, { holder: name });
    if (rng.chance(0.15)) return evictFirst(context, await latch.election.candidates());
    try {
      await writeAsHolder(
        await withinDeadline(context, (options) => latch.waitForLeadership(options)),
        [LATCH_OUTPUT_PATH],
        context,
      );
      // Leave time for a latch that has lost leadership to rejoin the election in the background.
      if (rng.chance(0.2)) await sleep(rng.ms(0, LONGEST_MS));
    } finally {
      await withinDeadline(context, (options) => latch.close(options));
    }
  },
  /** Each candidate must get its turn after the faults, although its listener throws. */
  serve: async (context) => {
    const latch = new LeaderLatch(context.zk, `${LATCH}-service`, { holder: context.name });
    latch.onChange(() => {
      throw new PlannedError("a leadership listener fails");
    });
    await latch.start();
    await context.untilHealed();
    await eventually(context, "the latch becomes the leader", () => latch.isLeader);
    await latch.close();
  },
  check: (committedHistory) => checkHolders(committedHistory, LATCH_OUTPUT_PATH),
};
