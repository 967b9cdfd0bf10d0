import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { type DataCodec, text, type ZooKeeper } from "@vivarium/client";
import { type Cache, type CachedNode, ChildrenCache, changes, NodeCache, TreeCache } from "../../index.ts";
import { type AnyEntry, type Context, cleanUp, defineEntry, drain, type Entry, loop } from "../entry.ts";
import type { BusyContext } from "../sweep/busy-context.ts";
import { followTree } from "../sweep/requirements.ts";

const READ_ONLY = { acl: "It creates no nodes." };

/** Returns the methods that every cache has. */
export function cacheMethods<Recipe extends Pick<Cache<unknown>, "start" | "close">>(): Entry<Recipe>["methods"] {
  return {
    start: (cache) => (options) => cache.start(options),
    close: cleanUp(async (cache) => {
      await cache.start();
      return (options) => cache.close(options);
    }),
  };
}

/** Writes a new value to the node at `path` through the second client, and returns the value. */
async function write({ other, nextNumber }: Context<unknown>, path: string): Promise<string> {
  const value = `${nextNumber()}`;
  await other.create(path, value, { makeParents: true, orSet: true });
  return value;
}

/** Creates a subtree, and makes the second client update, create and delete nodes in it. */
async function keepWriting({ peer, path, plain, nextToken }: BusyContext<unknown>): Promise<void> {
  const { zk } = peer;
  await zk.multi().create(path, "0").create(`${path}/a`, "0").create(`${path}/a/b`, "0").commit();
  peer.repeat("write", async () => {
    await peer.sleep(undefined, 100);
    const hasChild = (await plain(zk.exists(`${path}/c`))) !== null;
    const tx = zk.multi().setData(path, nextToken()).setData(`${path}/a/b`, nextToken());
    await plain<unknown>((hasChild ? tx.delete(`${path}/c`) : tx.create(`${path}/c`, nextToken())).commit());
  });
}

/** Returns the paths of the subtree at `path`, including its root. */
function subtreeOf({ server, path }: BusyContext<unknown>): string[] {
  return [path, ...Object.keys(server.dump(path)).map((relative) => path + relative)];
}

/** Describes the nodes that exist, so that a view can be compared with the tree. */
function describeNodes(nodes: readonly ({ path: string; data: unknown; mzxid: number | undefined } | undefined)[]) {
  return nodes.flatMap((node) => (node ? [`${node.path}=${node.data}@${node.mzxid}`] : [])).sort();
}

/** Returns the entry of a cache that exposes the node at `<path><suffix>` through `read`. */
function cacheEntry<Recipe extends Cache<string>>(
  CacheClass: new (zk: ZooKeeper, path: string, options: { codec: DataCodec<string> }) => Recipe,
  suffix: string,
  read: (cache: Recipe) => string | undefined,
  methods: Entry<Recipe>["methods"],
  { levels, nodesOf }: { levels: number[]; nodesOf(cache: Recipe): (CachedNode<string> | undefined)[] },
): AnyEntry {
  const startAndWrite = async (cache: Recipe, context: Context<Recipe>): Promise<string> => {
    await cache.start(context.wait);
    return write(context, context.path + suffix);
  };
  return defineEntry<Recipe>({
    name: CacheClass.name,
    create: (zk, path, options) => new CacheClass(zk, path, { codec: text, ...options }),
    methods: { ...cacheMethods(), ...methods },
    async use(cache, context) {
      const written = await startAndWrite(cache, context);
      for await (const value of cache.select(read).values(context.wait)) if (value === written) return;
      assert.fail("the iteration has ended");
    },
    busy: {
      async follow(context) {
        const { self, server, path, dataOf } = context;
        const isCached = (node: string): boolean => levels.includes(node.slice(path.length).split("/").length - 1);
        const read = (node: string) => ({ path: node, data: dataOf(node), mzxid: server.node(node)?.stat.mzxid });
        await keepWriting(context);
        // The cache sends requests only while it is not current. These reads let a fault begin while it is.
        self.repeat("read", () => self.sleep(undefined, 50).then(() => context.plain(self.zk.exists(path))));
        self.recipe.onChange(self.progress("onChange"));
        followTree(context, self.recipe, {
          view: () => describeNodes(nodesOf(self.recipe)),
          tree: () => describeNodes(subtreeOf(context).filter(isCached).map(read)),
        });
      },
    },
    callbacks: {
      onChange: (cache, listener, context) => {
        cache.onChange(listener);
        return startAndWrite(cache, context);
      },
      subscribe: (cache, listener, context) => {
        cache.select(read).subscribe(listener);
        return startAndWrite(cache, context);
      },
    },
    synchronousCallbacks: {
      selector: (cache, choose) => drain(cache.select(choose).values()),
      codec: (_, decode, context) => startAndWrite(context.create({ codec: { ...text, decode } }), context),
    },
    notApplicable: READ_ONLY,
  });
}

const nodeCache = cacheEntry(
  NodeCache<string>,
  "",
  (cache) => cache.value,
  {
    values: loop((cache) => (options) => drain(cache.values(options))),
  },
  { levels: [0], nodesOf: (cache) => [cache.node] },
);

const childrenCache = cacheEntry(
  ChildrenCache<string>,
  "/child",
  (cache) => cache.get("child")?.data,
  {},
  { levels: [1], nodesOf: (cache) => cache.names.map((name) => cache.get(name)) },
);

const treeCache = cacheEntry(
  TreeCache<string>,
  "/child",
  (cache) => cache.get(`${cache.path}/child`)?.data,
  {
    "CacheSelection.values": loop((cache) => (options) => drain(cache.select(({ size }) => size).values(options))),
  },
  { levels: [0, 1, 2], nodesOf: (cache) => [...cache.nodes()] },
);

const changeStream = defineEntry<{ zk: ZooKeeper; path: string }>({
  name: "changes",
  create: (zk, path) => ({ zk, path }),
  methods: {
    changes: loop(
      ({ zk, path }) =>
        (options) =>
          drain(changes(zk, path, options)),
    ),
  },
  async use({ zk, path }, context) {
    let hasWritten = false;
    for await (const { type } of changes(zk, path, context.wait)) {
      if (type !== "caughtUp") return;
      if (!hasWritten) await write(context, path);
      hasWritten = true;
    }
    assert.fail("the iteration has ended");
  },
  busy: {
    async follow(context) {
      const { self, path, signal, require } = context;
      const known = new Set<string>();
      const received = self.progress("changes");
      await keepWriting(context);
      self.keepRunning("changes", async () => {
        for await (const change of changes(self.zk, path, { since: 0, signal })) {
          if (change.type === "caughtUp") continue;
          require(change.type !== "gap", "a gap was reported, although the iteration began with a scan");
          require(known.has(change.path) !== (change.type === "created"), `unexpected ${change.type} ${change.path}`);
          if (change.type === "deleted") known.delete(change.path);
          else known.add(change.path);
          received();
        }
      });
      context.eventually("the changes add up to the tree", () => isDeepStrictEqual(known, new Set(subtreeOf(context))));
    },
  },
  invalidCalls: { "a negative since": ({ zk, path }) => drain(changes(zk, path, { since: -1 })) },
  notApplicable: READ_ONLY,
});

export const CACHES: readonly AnyEntry[] = [nodeCache, childrenCache, treeCache, changeStream];
