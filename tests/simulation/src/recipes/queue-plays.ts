/** Queues: whatever happens, each value that was put is done exactly once, or is still there. */
import { text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { Queue, ShardedQueue } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import type { Play, Player } from "./play.ts";

interface Played {
  readonly path: string;
  readonly make: (player: Player) => Pick<Queue<string>, "put" | "take">;
}

/** Who takes a value writes that into another node, in the transaction that takes it out. */
function playOf({ path, make }: Played): Play {
  const done = `${path}-done`;
  return {
    stage: [done],
    play: async (player) => {
      const { dice, name, note, sleep } = player;
      const queue = make(player);
      if (dice.chance(0.5)) {
        const put = async (): Promise<void> => {
          const value = `${name}-${dice.int(2 ** 31)}`;
          // Nobody may ever make room in a full one.
          await queue.put(value, { timeoutMs: dice.ms(0, dice.pick([50, 5000])) });
          note(`${path} ${value}`);
        };
        await Promise.all(Array.from({ length: dice.between(1, 3) }, put));
        return;
      }
      const item = await queue.take({ timeoutMs: dice.ms(0, dice.pick([50, 2000])) });
      try {
        await sleep(dice.ms(0, 20));
        if (dice.chance(0.2)) await item.requeue();
        else if (dice.chance(0.8)) await item.done((tx) => tx.setData(done, item.value));
      } finally {
        await item.release();
      }
    },
    check: (truth, notes) => {
      const there = new Map<string, string>();
      const finished = new Set<string>();
      for (const { zxid, effects } of truth.history) {
        for (const effect of effects) {
          const isEntry = effect.path.startsWith(`${path}/`) && /-\d{10}$/.test(effect.path);
          // Locks have the names of their entries, and who made them inside.
          if (effect.kind === "create" && isEntry && effect.owner === 0n && effect.data !== "") {
            there.set(effect.path, /c\d+-\d+/.exec(effect.data)?.[0] ?? effect.data);
          } else if (effect.kind === "delete") there.delete(effect.path);
          else if (effect.kind === "setData" && effect.path === done && effect.data !== "") {
            const what = `0x${zxidHex(zxid)} does ${effect.data} again`;
            if (finished.has(effect.data)) truth.report(violation("nothing is done twice", what, path));
            finished.add(effect.data);
          }
        }
      }
      const left = new Set(there.values());
      if (left.size < there.size) truth.report(violation("nothing is put twice", [...there.values()].join(" "), path));
      for (const promise of notes) {
        const [where, value = ""] = promise.split(" ");
        if (where !== path || left.has(value) || finished.has(value)) continue;
        truth.report(violation("nothing is lost by a queue", `${value} is neither done nor there`, path));
      }
      for (const value of left) {
        if (finished.has(value)) truth.report(violation("nothing is put twice", `${value} is done, and there`, path));
      }
    },
  };
}

const QUEUE = "/play/queue";
export const queue = playOf({
  path: QUEUE,
  make: ({ zk, name }) => new Queue(zk, QUEUE, { codec: text, holder: name, maxItems: 20 }),
});

const SHARDS = "/play/shards";
export const shardedQueue = playOf({
  path: SHARDS,
  make: ({ zk, name }) => new ShardedQueue(zk, SHARDS, { codec: text, holder: name, shardItems: 3 }),
});
