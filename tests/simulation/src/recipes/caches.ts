/** Cache workloads. The cached root is deleted and created again like any other node. */
import { text } from "@vivarium/client";
import { ChildrenCache, FeatureFlags, NodeCache, TreeCache } from "@vivarium/recipes";
import { childDataAt, createCacheTest, dataAt } from "./cache-test.ts";
import type { RecipeTest, RecipeTestContext } from "./recipe-test-types.ts";
import { withinDeadline } from "./waiting.ts";

/** Returns a function that commits one or two random writes to `paths`. Many of these transactions fail. */
function randomWrites(paths: readonly string[]) {
  return ({ zk, rng, committedHistory }: RecipeTestContext): Promise<unknown> => {
    const tx = zk.multi();
    for (let left = rng.between(1, 2); left > 0; left--) {
      const path = rng.pick(paths);
      const data = `${rng.int(1000)}`;
      if (!committedHistory.model.nodes.has(path)) tx.create(path, data);
      else if (rng.chance(0.4)) tx.setData(path, data);
      else if (rng.chance(0.7)) tx.delete(path);
      else tx.delete(path).create(path, data);
    }
    return tx.commit();
  };
}

/** Returns a function that deletes the existing `paths` and creates all of them again. Parents must come first. */
function replaceAll(paths: readonly string[]) {
  return ({ zk, rng, committedHistory }: RecipeTestContext): Promise<unknown> => {
    const tx = zk.multi();
    for (const path of paths.toReversed()) if (committedHistory.model.nodes.has(path)) tx.delete(path);
    for (const path of paths) tx.create(path, `${rng.int(1000)}`);
    return tx.commit();
  };
}

const TREE = "/play/cached";
const TREE_NODES = [TREE, ...["a", "b", "c"].flatMap((name) => [`${TREE}/${name}`, `${TREE}/${name}/below`])];

export const treeCache: RecipeTest = {
  setupPaths: [TREE],
  ...createCacheTest({
    path: TREE,
    make: ({ zk, rng }) => new TreeCache(zk, TREE, { codec: text, maxReads: rng.between(1, 3) }),
    write: randomWrites(TREE_NODES),
    replace: replaceAll(TREE_NODES),
    viewOf: (cache) => Array.from(cache.nodes(), ({ path, data }) => `${path}=${data}`),
    expectedAt: (model, zxid) =>
      TREE_NODES.flatMap((path) => {
        const data = dataAt(model, path, zxid);
        return data === undefined ? [] : [`${path}=${data}`];
      }),
  }),
};

const PARENT = "/play/parent";
const PARENT_NODES = [PARENT, `${PARENT}/a`, `${PARENT}/a/below`, `${PARENT}/b`, `${PARENT}/c`];

export const childrenCache: RecipeTest = {
  setupPaths: [PARENT],
  ...createCacheTest({
    path: PARENT,
    make: ({ zk }) => new ChildrenCache(zk, PARENT, { codec: text }),
    write: randomWrites(PARENT_NODES),
    replace: replaceAll(PARENT_NODES),
    viewOf: ({ entries }) => Array.from(entries, ([name, data]) => `${name}=${data}`),
    expectedAt: (model, zxid) => childDataAt(model, PARENT, zxid),
  }),
};

const NODE = "/play/node";

export const nodeCache: RecipeTest = {
  setupPaths: [NODE],
  ...createCacheTest({
    path: NODE,
    make: ({ zk }) => new NodeCache(zk, NODE, { codec: text }),
    write: randomWrites([NODE]),
    replace: replaceAll([NODE]),
    viewOf: ({ value }) => [`${value}`],
    expectedAt: (model, zxid) => [`${dataAt(model, NODE, zxid)}`],
  }),
};

const FLAGS = "/play/flags";
const FLAG_NAMES = ["a", "b"] as const;
const makeFlags = ({ zk }: RecipeTestContext) => new FeatureFlags(zk, FLAGS, { a: false, b: false });

export const featureFlags = createCacheTest({
  path: FLAGS,
  make: makeFlags,
  write: async (context) => {
    const { rng, committedHistory, fail } = context;
    const name = rng.pick(FLAG_NAMES);
    // A flag that lists a unit is off for all others, and the unique name identifies this write.
    const flag = rng.chance(0.5) ? { on: [`unit-${rng.int(2 ** 31)}`] } : true;
    await withinDeadline(context, (options) => makeFlags(context).set(name, flag, options));
    const states = committedHistory.model.states(`${FLAGS}/${name}`);
    if (!states.some(({ node }) => node?.data === JSON.stringify(flag))) fail(`the flag ${name} was not written`);
  },
  viewOf: (flags) => FLAG_NAMES.filter((name) => flags.isOn(name)),
  expectedAt: (model, zxid) => FLAG_NAMES.filter((name) => dataAt(model, `${FLAGS}/${name}`, zxid) === "true"),
});
