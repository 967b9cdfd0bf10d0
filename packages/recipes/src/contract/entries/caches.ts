import assert from "node:assert/strict";
import { type DataCodec, text, type ZooKeeper } from "@vivarium/client";
import { type Cache, ChildrenCache, changes, NodeCache, TreeCache } from "../../index.ts";
import { type AnyEntry, type Context, cleanUp, defineEntry, drain, type Entry, loop } from "../entry.ts";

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

/** Returns the entry of a cache that exposes the node at `<path><suffix>` through `read`. */
function cacheEntry<Recipe extends Cache<string>>(
  CacheClass: new (zk: ZooKeeper, path: string, options: { codec: DataCodec<string> }) => Recipe,
  suffix: string,
  read: (cache: Recipe) => string | undefined,
  methods: Entry<Recipe>["methods"],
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

const nodeCache = cacheEntry(NodeCache<string>, "", (cache) => cache.value, {
  values: loop((cache) => (options) => drain(cache.values(options))),
});

const childrenCache = cacheEntry(ChildrenCache<string>, "/child", (cache) => cache.get("child")?.data, {});

const treeCache = cacheEntry(TreeCache<string>, "/child", (cache) => cache.get(`${cache.path}/child`)?.data, {
  "CacheSelection.values": loop((cache) => (options) => drain(cache.select(({ size }) => size).values(options))),
});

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
  invalidCalls: { "a negative since": ({ zk, path }) => drain(changes(zk, path, { since: -1 })) },
  notApplicable: READ_ONLY,
});

export const CACHES: readonly AnyEntry[] = [nodeCache, childrenCache, treeCache, changeStream];
