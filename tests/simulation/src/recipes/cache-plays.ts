/** Caches: whatever they show was the tree at the zxid that they tell, with every node and its data. */
import { NodeExistsError, NoNodeError, text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { TreeCache } from "@vivarium/recipes";
import type { Truth } from "../checkers/truth.ts";
import { violation } from "../checkers/violation.ts";
import type { Play, Player } from "./play.ts";

const PATH = "/play/cached";
const NODES = ["a", "b", "c"].flatMap((name) => [`${PATH}/${name}`, `${PATH}/${name}/below`]);
const VIEW = "cached ";
const LONGEST_MS = 3000;

/** One write, or two in one transaction. */
async function write({ zk, dice }: Player): Promise<void> {
  const tx = zk.multi();
  for (let left = dice.between(1, 2); left > 0; left--) {
    const path = dice.pick(NODES);
    dice.pick([
      () => tx.create(path, `${dice.int(1000)}`),
      () => tx.delete(path),
      () => tx.setData(path, `${dice.int(1000)}`),
    ])();
  }
  try {
    await tx.commit();
  } catch (error) {
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}

async function follow({ zk, dice, sleep, note }: Player): Promise<void> {
  const cache = new TreeCache(zk, PATH, { codec: text, maxReads: dice.between(1, 3) });
  const tell = (): void => {
    const nodes = Array.from(cache.nodes(), ({ path, data }) => `${path}=${data}`);
    note(`${VIEW}${cache.zxid} ${nodes.sort().join(" ")}`);
  };
  cache.onChange(tell);
  try {
    await cache.ready({ timeoutMs: LONGEST_MS });
    tell();
    await Promise.race([sleep(dice.ms(0, LONGEST_MS)), cache.ended]);
  } finally {
    void cache.close();
  }
}

function treeAt({ model }: Truth, zxid: number): string {
  const nodes = [PATH, ...NODES].flatMap((path) => {
    const node = model.states(path).findLast(({ from }) => from <= zxid)?.node;
    return node === null || node === undefined ? [] : [`${path}=${node.data}`];
  });
  return nodes.sort().join(" ");
}

export const treeCache: Play = {
  stage: [PATH],
  play: (player) => (player.dice.chance(0.2) ? follow(player) : write(player)),
  check: (truth, notes) => {
    for (const promise of notes) {
      if (!promise.startsWith(VIEW)) continue;
      const [zxid = "", ...nodes] = promise.slice(VIEW.length).split(" ");
      const there = treeAt(truth, Number(zxid));
      if (there === nodes.join(" ")) continue;
      const what = `at 0x${zxidHex(Number(zxid))} there is ${there}, and a cache showed ${nodes.join(" ")}`;
      truth.report(violation("a cache is the tree at its zxid", what, PATH));
    }
  },
};
