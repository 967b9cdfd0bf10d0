/** Cache workload: the nodes and data in a cache must equal the tree at the zxid that the cache reports. */
import { NodeExistsError, NoNodeError, text } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { TreeCache } from "@vivarium/recipes";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";

const PATH = "/play/cached";
const NODES = ["a", "b", "c"].flatMap((name) => [`${PATH}/${name}`, `${PATH}/${name}/below`]);
const VIEW = "cached ";
const LONGEST_MS = 3000;

/** Commits a transaction with one or two random writes. */
async function write({ zk, rng }: RecipeTestContext): Promise<void> {
  const tx = zk.multi();
  for (let left = rng.between(1, 2); left > 0; left--) {
    const path = rng.pick(NODES);
    rng.pick([
      () => tx.create(path, `${rng.int(1000)}`),
      () => tx.delete(path),
      () => tx.setData(path, `${rng.int(1000)}`),
    ])();
  }
  try {
    await tx.commit();
  } catch (error) {
    if (!(error instanceof NodeExistsError || error instanceof NoNodeError)) throw error;
  }
}

async function follow({ zk, rng, sleep, recordResult }: RecipeTestContext): Promise<void> {
  const cache = new TreeCache(zk, PATH, { codec: text, maxReads: rng.between(1, 3) });
  const recordView = (): void => {
    const nodes = Array.from(cache.nodes(), ({ path, data }) => `${path}=${data}`);
    recordResult(`${VIEW}${cache.zxid} ${nodes.sort().join(" ")}`);
  };
  cache.onChange(recordView);
  try {
    await cache.start({ timeoutMs: LONGEST_MS });
    recordView();
    await Promise.race([sleep(rng.ms(0, LONGEST_MS)), cache.ended]);
  } finally {
    void cache.close();
  }
}

function treeAt({ model }: CommittedHistory, zxid: number): string {
  const nodes = [PATH, ...NODES].flatMap((path) => {
    const node = model.states(path).findLast(({ from }) => from <= zxid)?.node;
    return node === null || node === undefined ? [] : [`${path}=${node.data}`];
  });
  return nodes.sort().join(" ");
}

export const treeCache: RecipeTest = {
  setupPaths: [PATH],
  run: (context) => (context.rng.chance(0.2) ? follow(context) : write(context)),
  check: (committedHistory, results) => {
    for (const entry of results) {
      if (!entry.startsWith(VIEW)) continue;
      const [zxid = "", ...nodes] = entry.slice(VIEW.length).split(" ");
      const expected = treeAt(committedHistory, Number(zxid));
      if (expected === nodes.join(" ")) continue;
      const message = `at 0x${zxidHex(Number(zxid))} the tree has ${expected}, but a cache had ${nodes.join(" ")}`;
      committedHistory.report(violation("a cache matches the tree at its zxid", message, PATH));
    }
  },
};
