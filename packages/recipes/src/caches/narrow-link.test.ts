// Tests that bulk reads do not hold up the other calls of their client, and that small nodes still load quickly.

import assert from "node:assert/strict";
import { CreateMode, text, type ZooKeeper } from "@vivarium/client";
import { NETWORK_PROFILES } from "@vivarium/test-support/load";
import { distantNetwork } from "../contract/distant-network.ts";
import { ChildrenCache, changes, inspectLocks, NodeCache, Queue, TreeCache } from "../index.ts";
import { recipeTest, type TestContext } from "../testing/recipe-test.ts";

const NARROW = NETWORK_PROFILES.narrow.route(0, 2);
const LARGE_BYTES = 100_000;
/** The window, and one large response. */
const MAX_BYTES_AHEAD = 256 * 1024 + LARGE_BYTES + 10_000;

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

async function fill(zk: ZooKeeper, prefix: string, count: number, dataBytes: number): Promise<void> {
  const options = { makeParents: true, orSet: true };
  await Promise.all(range(count).map((at) => zk.create(`${prefix}${at}`, Buffer.alloc(dataBytes), options)));
}

function connectOver({ server, connect }: TestContext, route: typeof NARROW, extensions = true): Promise<ZooKeeper> {
  const { network, clock } = server.clientOptions;
  const options = { network: distantNetwork(network, clock, route), extensions, sessionTimeoutMs: 30_000 };
  return server.advanceUntil(connect(options));
}

async function load(cache: { start(): Promise<unknown>; close(): Promise<unknown> }): Promise<void> {
  await cache.start();
  await cache.close();
}

async function untilGrown({ server }: TestContext, cache: TreeCache): Promise<void> {
  while (![...cache.nodes()].every(({ path, data }) => path === "/app" || data?.length === LARGE_BYTES)) {
    await new Promise<void>((resolve) => server.clientOptions.clock.setTimer(100, resolve));
  }
  await cache.close();
}

/** Creates 20 directories of 400 children with names of 200 bytes. */
async function createDirectories(zk: ZooKeeper): Promise<void> {
  await fill(zk, "/app/d", 20, 0);
  for (const directory of range(20)) {
    const tx = zk.multi();
    for (const at of range(400)) tx.create(`/app/d${directory}/${String(at).padStart(200, "0")}`);
    await tx.commit();
  }
}

const TRANSFERS: Record<string, (client: ZooKeeper, context: TestContext) => Promise<unknown>> = {
  async "a cache of large nodes among thousands of tiny ones"(client, { zk }) {
    await fill(zk, "/app/a", 1500, 1);
    await fill(zk, "/app/m", 30, LARGE_BYTES);
    await fill(zk, "/app/z", 1500, 1);
    await load(new TreeCache(client, "/app"));
  },
  async "ten caches"(client, { zk }) {
    await fill(zk, "/app/n", 3, LARGE_BYTES);
    await Promise.all(range(10).map(() => load(new ChildrenCache(client.chroot("/app"), "/"))));
  },
  async "thirty caches of one node"(client, { zk }) {
    await fill(zk, "/app/n", 30, LARGE_BYTES);
    await Promise.all(range(30).map((at) => load(new NodeCache(client, `/app/n${at}`))));
  },
  async "a cache of busy nodes that grow"(client, context) {
    await fill(context.zk, "/app/n", 30, 1);
    const cache = await new TreeCache(client, "/app").start();
    for (const dataBytes of [2, 3, 4, 5, 6, LARGE_BYTES]) {
      await fill(context.zk, "/app/n", 30, dataBytes);
      await new Promise<void>((resolve) => context.server.clientOptions.clock.setTimer(35, resolve));
    }
    await untilGrown(context, cache);
  },
  async "a cache of nodes that grow while it is disconnected"(client, context) {
    await fill(context.zk, "/app/n", 30, 1);
    const cache = await new TreeCache(client, "/app").start();
    context.server.disconnect(client);
    await fill(context.zk, "/app/n", 30, LARGE_BYTES);
    await untilGrown(context, cache);
  },
  async "a cache of nodes that grow while their reads wait"(client, context) {
    await fill(context.zk, "/app/n", 200, 20_000);
    const cache = new TreeCache(client, "/app");
    const started = cache.start({ timeoutMs: 600_000 });
    await new Promise<void>((resolve) => context.server.clientOptions.clock.setTimer(1000, resolve));
    await fill(context.zk, "/app/n", 40, LARGE_BYTES);
    await fill(context.zk, "/app/n1", 40, LARGE_BYTES);
    await started;
    await cache.close();
  },
  async listSubtree(client, { zk }) {
    await createDirectories(zk);
    assert.equal((await client.listSubtree("/app")).length, 8021);
  },
  async "changes()"(client, { zk }) {
    await createDirectories(zk);
    for await (const _ of changes(client, "/app", { since: 0 })) break;
  },
  async "concurrent calls of getChildrenWithData"(client, { zk }) {
    await fill(zk, "/app/n", 10, LARGE_BYTES / 10);
    const lists = await Promise.all(range(30).map(() => client.getChildrenWithData("/app")));
    for (const { children } of lists) assert.equal(children.length, 10);
  },
  async inspectLocks(client, { zk }) {
    await zk.create("/lock");
    const options = { mode: CreateMode.PERSISTENT_SEQUENTIAL, protected: true };
    for (const _ of range(30)) await zk.create("/lock/lock-", Buffer.alloc(LARGE_BYTES), options);
    assert.equal((await inspectLocks(client, ["/lock"])).locks[0]?.waiting.length, 29);
  },
  async "readers of a queue"(client, { zk }) {
    await new Queue(zk, "/jobs", { codec: text }).put("x".repeat(LARGE_BYTES));
    const queue = new Queue(client, "/jobs", { codec: text });
    await Promise.all(range(30).map(() => queue.peek()));
  },
};

for (const [name, transfer] of Object.entries(TRANSFERS)) {
  for (const extensions of [true, false]) {
    recipeTest(`a call waits for few bytes during ${name}, with extensions ${extensions}`, async (context) => {
      const client = await connectOver(context, NARROW, extensions);
      let isDone = false;
      let bytesAhead = 0;
      const call = async (): Promise<void> => {
        while (!isDone) {
          const { receivedBytes } = client.counters;
          await client.exists("/");
          bytesAhead = Math.max(bytesAhead, client.counters.receivedBytes - receivedBytes);
        }
      };
      const transferred = transfer(client, context).finally(() => {
        isDone = true;
      });
      await context.server.advanceUntil(Promise.all([transferred, call()]));
      await context.server.advanceUntil(client.close());
      assert.ok(bytesAhead <= MAX_BYTES_AHEAD, `a call waited for ${bytesAhead} bytes`);
    });
  }
}

recipeTest("a small cache loads during a large one, which stops reading when it is closed", async (context) => {
  const { server, zk, advance } = context;
  await fill(zk, "/large/n", 100, LARGE_BYTES);
  await fill(zk, "/small/n", 3, 1);
  const client = await connectOver(context, NARROW);
  const large = new TreeCache(client, "/large");
  void large.start().catch(() => undefined);
  await advance(1000);
  await server.advanceUntil(load(new TreeCache(client, "/small")));
  await server.advanceUntil(large.close());
  await advance(60_000);
  assert.ok(client.counters.receivedBytes < 60 * LARGE_BYTES, `received ${client.counters.receivedBytes} bytes`);
  await server.advanceUntil(client.close());
});

const SMALL_LOADS: Record<string, { prefixes: string[]; nodes: number; maxRoundTrips: number }> = {
  "one directory": { prefixes: ["/app/n"], nodes: 9000, maxRoundTrips: 30 },
  "many directories": { prefixes: range(500).map((at) => `/app/d${at}/n`), nodes: 4, maxRoundTrips: 20 },
  "large directories": { prefixes: range(10).map((at) => `/app/d${at}/n`), nodes: 1000, maxRoundTrips: 34 },
};

for (const [name, { prefixes, nodes, maxRoundTrips }] of Object.entries(SMALL_LOADS)) {
  recipeTest(`a cache loads small nodes in ${name} in few round trips`, async (context) => {
    const { server, zk } = context;
    for (const prefix of prefixes) await fill(zk, prefix, nodes, 100);
    const client = await connectOver(context, { delayMs: 10 });
    const cache = new TreeCache(client, "/app");
    const started = cache.start();
    let roundTrips = 0;
    for (; cache.zxid === 0; roundTrips++) await server.advanceUntil(client.exists("/"));
    await server.advanceUntil(started.then(() => cache.close()).then(() => client.close()));
    assert.ok(roundTrips <= maxRoundTrips, `${roundTrips} round trips`);
  });
}

/** The paths to list in each round trip. The first large list is measured again while later ones arrive. */
const OVERLAPPING_LISTS: Record<string, string[][]> = {
  "large children": [["/small", "/small", "/small", "/large"], [], ["/large"]],
  "many children": [["/small", "/small", "/many"], ["/small"], ["/small"]],
};

for (const [name, rounds] of Object.entries(OVERLAPPING_LISTS)) {
  recipeTest(`overlapping calls of getChildrenWithData finish for a node with ${name}`, async (context) => {
    const { server, zk } = context;
    await fill(zk, "/small/n", 1, 1);
    await fill(zk, "/large/n", 2, 150_000);
    await fill(zk, "/many/n", 1100, 200);
    const client = await connectOver(context, { delayMs: 10 });
    const list = async (): Promise<unknown> => {
      await client.features();
      const lists: Promise<unknown>[] = [];
      for (const paths of rounds) {
        lists.push(...paths.map((path) => client.getChildrenWithData(path)));
        await client.exists("/");
      }
      return Promise.all(lists);
    };
    await server.advanceUntil(list().finally(() => client.close()));
  });
}

recipeTest("drained() keeps a loop of listings from filling the queue", async ({ connect }) => {
  const client = await connect({ maxInFlight: 10, maxQueuedRequests: 10 });
  await client.features();
  const lists: Promise<unknown>[] = [];
  for (const _ of range(100)) {
    const list = client.listChildren("/").all();
    lists.push(list.then(() => "listed", String));
    await client.drained();
  }
  assert.deepEqual(new Set(await Promise.all(lists)), new Set(["listed"]));
});
