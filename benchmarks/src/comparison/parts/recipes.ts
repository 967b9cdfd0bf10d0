import {
  createMany,
  dataOf,
  type Figure,
  megabytes,
  opsPerSecond,
  seconds,
  withSessions,
} from "../../../../packages/cli/dist/load-generator/index.js";
import type { RecipeTask } from "../contender.ts";
import { fewerTurns, type Part } from "../part.ts";
import { hostsOf, network, untilServing } from "../server-view.ts";
import { filledPath } from "./memory.ts";

const CACHED = 100_000;
/** Number of concurrent waiters, consumers or increments. */
const CROWD = 50;
/** Number of queue items added at once. */
const BATCH = 1000;

type Speed = readonly [task: RecipeTask, title: string];

const speeds: readonly Speed[] = [
  ["lock", "sequential lock acquire and release"],
  ["passedLock", `a lock passed among ${CROWD} waiters`],
  ["queue", `queue items added and processed, ${CROWD} at a time`],
  ["count", "sequential counter increments"],
  ["countAtOnce", `counter increments, ${CROWD} at once`],
];

/**
 * Compares the client-side cost of the recipes with Curator's. Each task runs in a separate process against the same
 * kind of server, with fsync off.
 */
export const recipes: Part = {
  name: "recipes",
  about: "recipes compared with Curator on the same server: locks, queue, counter, cache load time and memory",
  roles: ["ours", "theirs"],
  turns: fewerTurns,
  async run({ contender, common, scale, record, doing }) {
    const server = await common.start();
    const beside = (title: string) => `compared with Curator: ${title}`;
    const run = (task: RecipeTask): Promise<Readonly<Record<string, number>>> => {
      doing(task);
      return contender.runRecipe(task, server, { seconds: scale.seconds, crowd: CROWD, batch: BATCH });
    };
    try {
      await untilServing(server.port);
      for (const [task, title] of speeds) {
        record(opsPerSecond(`recipes.${task}`, beside(title), (await run(task))["perSecond"] ?? Number.NaN));
      }
      await withSessions(network, hostsOf(server), { count: 1 }, async ([session]) => {
        if (session !== undefined) await createMany(session, CACHED, filledPath, { data: dataOf(100) });
      });
      const cache = await run("cache");
      const figures: Figure[] = [
        seconds("recipes.cache", beside(`initial load of a cache with ${CACHED} znodes`), cache["seconds"] ?? Number.NaN),
        megabytes("recipes.cache.memory", beside("memory of the loaded cache"), cache["megabytes"] ?? Number.NaN),
      ];
      for (const figure of figures) record(figure);
    } finally {
      await server.stop();
      common.remove(server.dataDir);
    }
  },
};
