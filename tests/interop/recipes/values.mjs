// Passes values in both directions between Vivarium's recipes and a partner process (Curator or kazoo), through shared
// queues and counters.

import assert from "node:assert/strict";
import { step } from "../lib/suite.mjs";

/** How long to wait for a value. */
const TIMEOUT_MS = 10_000;

const queue = (queue, options) => ({
  put: (value) => queue.put(value, options),
  get: async () => {
    const item = await queue.take({ timeoutMs: TIMEOUT_MS });
    await item.done();
    return item.value;
  },
});

const counter = (counter) => ({
  put: (value) => counter.update((count) => count + Number(value)),
  get: async () => String(await counter.get()),
});

/**
 * Vivarium's queues and counters.
 * @type {Record<string, (it: {zk: any, path: string, options: object, recipes: any}) => {put: (value: string) =>
 *   Promise<unknown>, get: () => Promise<string>}>}
 */
const vivariumRecipes = {
  queue: ({ zk, path, options, recipes }) => queue(new recipes.Queue(zk, path, options)),
  ids: ({ zk, path, options, recipes }) => queue(new recipes.Queue(zk, path, options), { id: "id-17" }),
  priority: ({ zk, path, options, recipes }) => queue(new recipes.PriorityQueue(zk, path, options), { priority: 7 }),
  delay: ({ zk, path, options, recipes }) => queue(new recipes.DelayQueue(zk, path, options), { delayMs: 200 }),
  long: ({ zk, path, options, recipes }) => counter(new recipes.AtomicLong(zk, path, options)),
  count: ({ zk, path, recipes }) => counter(new recipes.SharedCount(zk, path)),
};

/** The queues and counters that each partner supports. */
const supported = {
  curator: ["queue", "ids", "priority", "delay", "long", "count"],
  kazoo: ["queue", "priority", "long"],
  go: [],
};

/** Runs one subtest per queue or counter that the partner supports. */
export async function passValues(t, { format, partner, zk, recipes, codec }) {
  for (const name of supported[format]) {
    const path = `/${format}-values/${name}`;
    const recipe = vivariumRecipes[name]({ zk, path, options: { format, codec }, recipes });
    const isCounter = name === "long" || name === "count";
    await step(t, `${name} values pass to and from ${format}`, async () => {
      await recipe.put("5");
      assert.equal(await partner.get(name, path), "5");
      await partner.put(name, path, "3");
      assert.equal(await recipe.get(), isCounter ? "8" : "3");
    });
  }
}
