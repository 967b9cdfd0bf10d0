/**
 * Recipes beside Curator's: what they cost the program that uses them. Each side runs in processes of its own, a task in each, on a
 * fresh server that is the same for both and waits for no disk.
 */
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
/** Waiters, consumers, or counts at once. */
const CROWD = 50;
/** Items that are put at once. */
const BATCH = 1000;

type Speed = readonly [task: RecipeTask, title: string];

const speeds: readonly Speed[] = [
  ["lock", "locks taken and given back, one after the other"],
  ["passedLock", `a lock passed among ${CROWD} waiters`],
  ["queue", `queue items put and done, ${CROWD} at a time`],
  ["count", "counter increments, one after the other"],
  ["countAtOnce", `counter increments, ${CROWD} at once`],
];

export const recipes: Part = {
  name: "recipes",
  about: "our recipes beside Curator's, on the same server: locks, queue, counter, start and memory of a cache",
  roles: ["ours", "theirs"],
  turns: fewerTurns,
  async run({ contender, common, scale, record, doing }) {
    const server = await common.start();
    const beside = (title: string) => `beside Curator: ${title}`;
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
        seconds("recipes.cache", beside(`start of a cache of ${CACHED} nodes`), cache["seconds"] ?? Number.NaN),
        megabytes("recipes.cache.memory", beside("what it holds then"), cache["megabytes"] ?? Number.NaN),
      ];
      for (const figure of figures) record(figure);
    } finally {
      await server.stop();
      common.remove(server.dataDir);
    }
  },
};
