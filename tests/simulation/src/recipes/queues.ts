/** Queue workloads: each value that was put is either processed exactly once or still in the queue. */
import { text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { Queue, ShardedQueue } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";

interface QueueSpec {
  readonly path: string;
  readonly make: (context: RecipeTestContext) => Pick<Queue<string>, "put" | "take">;
}

/**
 * Creates the test for one kind of queue. A consumer writes each value to another node, in the same transaction that
 * removes the value from the queue.
 */
function createQueueTest({ path, make }: QueueSpec): RecipeTest {
  const done = `${path}-done`;
  return {
    setupPaths: [done],
    run: async (context) => {
      const { rng, name, recordResult, sleep } = context;
      const queue = make(context);
      if (rng.chance(0.5)) {
        const put = async (): Promise<void> => {
          const value = `${name}-${rng.int(2 ** 31)}`;
          // Use a finite timeout, because a full queue may never drain.
          await queue.put(value, { timeoutMs: rng.ms(0, rng.pick([50, 5000])) });
          recordResult(`${path} ${value}`);
        };
        await Promise.all(Array.from({ length: rng.between(1, 3) }, put));
        return;
      }
      const item = await queue.take({ timeoutMs: rng.ms(0, rng.pick([50, 2000])) });
      try {
        await sleep(rng.ms(0, 20));
        if (rng.chance(0.2)) await item.requeue();
        else if (rng.chance(0.8)) await item.done((tx) => tx.setData(done, item.value));
      } finally {
        await item.release();
      }
    },
    check: (committedHistory, results) => {
      const queued = new Map<string, string>();
      const finished = new Set<string>();
      for (const { zxid, effects } of committedHistory.transactions) {
        for (const effect of effects) {
          const isEntry = effect.path.startsWith(`${path}/`) && /-\d{10}$/.test(effect.path);
          // Skip lock nodes, which are named like their entries and contain the holder's name.
          if (effect.kind === "create" && isEntry && effect.owner === 0n && effect.data !== "") {
            queued.set(effect.path, /c\d+-\d+/.exec(effect.data)?.[0] ?? effect.data);
          } else if (effect.kind === "delete") queued.delete(effect.path);
          else if (effect.kind === "setData" && effect.path === done && effect.data !== "") {
            const message = `0x${zxidHex(zxid)} processes ${effect.data} again`;
            if (finished.has(effect.data))
              committedHistory.report(violation("no item is processed twice", message, path));
            finished.add(effect.data);
          }
        }
      }
      const remainingValues = new Set(queued.values());
      if (remainingValues.size < queued.size)
        committedHistory.report(violation("no item is enqueued twice", [...queued.values()].join(" "), path));
      for (const entry of results) {
        const [queuePath, value = ""] = entry.split(" ");
        if (queuePath !== path || remainingValues.has(value) || finished.has(value)) continue;
        committedHistory.report(
          violation("a queue loses no item", `${value} was neither processed nor left in the queue`, path),
        );
      }
      for (const value of remainingValues) {
        if (finished.has(value))
          committedHistory.report(
            violation("no item is enqueued twice", `${value} was processed but is still in the queue`, path),
          );
      }
    },
  };
}

const QUEUE = "/play/queue";
export const queue = createQueueTest({
  path: QUEUE,
  make: ({ zk, name }) => new Queue(zk, QUEUE, { codec: text, holder: name, maxItems: 20 }),
});

const SHARDS = "/play/shards";
export const shardedQueue = createQueueTest({
  path: SHARDS,
  make: ({ zk, name }) => new ShardedQueue(zk, SHARDS, { codec: text, holder: name, shardItems: 3 }),
});
