// Passes values between Vivarium and a partner through shared queues and counters, in both directions.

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
const ours = {
  queue: ({ zk, path, options, recipes }) => queue(new recipes.Queue(zk, path, options)),
  ids: ({ zk, path, options, recipes }) => queue(new recipes.Queue(zk, path, options), { id: "id-17" }),
  priority: ({ zk, path, options, recipes }) => queue(new recipes.PriorityQueue(zk, path, options), { priority: 7 }),
  delay: ({ zk, path, options, recipes }) => queue(new recipes.DelayQueue(zk, path, options), { delay: 200 }),
  long: ({ zk, path, options, recipes }) => counter(new recipes.AtomicLong(zk, path, options)),
  count: ({ zk, path, recipes }) => counter(new recipes.SharedCount(zk, path)),
};

/** The queues and counters that each partner supports. */
const passed = {
  curator: ["queue", "ids", "priority", "delay", "long", "count"],
  kazoo: ["queue", "priority", "long"],
  go: [],
};

/** @returns {Promise<string[]>} what went well; throws at the first that did not */
export async function passValues({ format, partner, zk, recipes, codec }) {
  const ok = [];
  for (const name of passed[format]) {
    const path = `/${format}-values/${name}`;
    const own = ours[name]({ zk, path, options: { format, codec }, recipes });
    const isCounter = name === "long" || name === "count";
    const expect = async (step, getting, value) => {
      const found = await getting;
      if (found !== value) throw new Error(`${name}: ${step}: "${found}" instead of "${value}"`);
      ok.push(`${name} and ${format}'s, ${step}`);
    };
    await own.put("5");
    await expect("ours first", partner.get(name, path), "5");
    await partner.put(name, path, "3");
    await expect("theirs first", own.get(), isCounter ? "8" : "3");
  }
  return ok;
}
