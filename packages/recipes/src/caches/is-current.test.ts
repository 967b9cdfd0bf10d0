// Tests that a cache that says `isCurrent` is connected, loaded and has caught up.

import assert from "node:assert/strict";
import { type ClientOptions, digestACL, type Network, text, type ZooKeeper } from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";
import { interceptRequests } from "../testing/intercept-requests.ts";
import { recipeTest } from "../testing/recipe-test.ts";
import { ChildrenCache, NodeCache, TreeCache } from "./index.ts";

const viewOf = (cache: TreeCache<string>): string[] =>
  Array.from(cache.nodes(), ({ path, data }) => `${path}=${data}`).sort();

const REPLACEMENTS: Record<string, (zk: ZooKeeper, value: string) => Promise<unknown>> = {
  "in one transaction": (zk, value) => {
    const tx = zk.multi().delete("/app/a/b").delete("/app/a").delete("/app");
    return tx.create("/app", "").create("/app/a", value).create("/app/a/b", value).commit();
  },
  "node by node": async (zk, value) => {
    await zk.deleteSubtree("/app");
    await zk.create("/app", "");
    for (const path of ["/app/a", "/app/a/b"]) await zk.create(path, value);
  },
};

for (const [how, replace] of Object.entries(REPLACEMENTS)) {
  recipeTest(`a subtree that is replaced ${how} before any request of the load is cached`, async (context) => {
    const { server, zk, connect, advance } = context;
    await server.seed({ app: { a: { b: "" } } });
    let requestsLeft = 0;
    let value = "";
    const network = interceptRequests(server, async () => {
      if (--requestsLeft === 0) await replace(zk, value);
      return undefined;
    });
    const client = await connect({ network });
    for (let nth = 1; nth <= 7; nth++) {
      [requestsLeft, value] = [nth, `tree ${nth}`];
      const tree = await new TreeCache(client, "/app", { codec: text }).start();
      await advance();
      assert.deepEqual(
        [viewOf(tree), tree.isCurrent],
        [["/app/a/b=", "/app/a="].map((path) => path + value).concat("/app="), true],
      );
      await tree.close();
    }
    for (let nth = 1; nth <= 5; nth++) {
      [requestsLeft, value] = [nth, `children ${nth}`];
      const children = await new ChildrenCache(client, "/app", { codec: text }).start();
      await advance();
      assert.deepEqual([[...children.entries], children.isCurrent], [[["a", value]], true]);
      await children.close();
    }
  });
}

/** Returns client options whose clock can jump without running its timers, as after a process pause. */
function pausable(server: TestServer): { options: ClientOptions; pause(ms: number): void } {
  const { clock } = server.clientOptions;
  let pausedMs = 0;
  const jumping = new Proxy(clock, {
    get: (_, key: keyof typeof clock) =>
      key === "monotonicMs" ? () => clock.monotonicMs() + pausedMs : clock[key]?.bind(clock),
  });
  return {
    options: { clock: jumping, renewSession: true, onSessionEvent: () => undefined },
    pause: (ms) => (pausedMs += ms),
  };
}

recipeTest("a cache is not current in an outage that follows a process pause", async ({ server, connect, advance }) => {
  const { options, pause } = pausable(server);
  const cache = await new NodeCache(await connect(options), "/n").start();
  pause(11_000);
  assert.equal(cache.isCurrent, false);
  await server.kill();
  await advance(60_000);
  assert.equal(cache.isCurrent, false);
  await server.restart();
  await advance(30_000);
  assert.equal(cache.isCurrent, true);
  await cache.close();
});

recipeTest("a cache is current again if its connection survives a process pause", async (context) => {
  const { options, pause } = pausable(context.server);
  const cache = await new NodeCache(await context.connect(options), "/n").start();
  pause(11_000);
  await context.advance(5000);
  assert.equal(cache.isCurrent, true);
  await cache.close();
});

recipeTest("a read from before a reconnection does not make a cache current", async (context) => {
  const { server, zk, connect, advance } = context;
  await zk.create("/n", "1");
  let isHeld = false;
  let finishDecoding = (): void => undefined;
  const decode = async (data: Buffer | null): Promise<string> => {
    if (`${data}` === "2") await new Promise<void>((resolve) => (finishDecoding = resolve));
    return `${data}`;
  };
  const network = interceptRequests(server, () => (isHeld ? new Promise(() => undefined) : undefined));
  const client = await connect({ network });
  const cache = await new NodeCache(client, "/n", { codec: { ...text, decode } }).start();
  await zk.setData("/n", "2");
  await advance(1000);
  isHeld = true;
  server.disconnect(client);
  await zk.setData("/n", "3");
  await advance(2000);
  finishDecoding();
  await advance();
  const whileHeld = [client.state, cache.value, cache.isCurrent];
  isHeld = false;
  server.disconnect(client);
  await advance(2000);
  assert.deepEqual(whileHeld, ["connected", "2", false]);
  assert.deepEqual([cache.value, cache.isCurrent], ["3", true]);
  await cache.close();
});

for (const codec of [undefined, { ...text, decode: (data: Buffer | null) => Buffer.from(data ?? "") }]) {
  const kind = codec === undefined ? "without a codec" : "with a codec";
  recipeTest(`a cache ${kind} follows a replaced ensemble whose zxids repeat`, async ({ server, zk, connect }) => {
    const replacement = await TestServer.start({ time: "virtual" });
    await zk.multi().create("/app").create("/app/changed", "old").create("/app/same", "same").commit();
    const writer = await replacement.connect();
    await writer.multi().create("/app").create("/app/changed", "new").create("/app/same", "same").commit();
    assert.equal(writer.session.lastZxid, zk.session.lastZxid);

    await zk.close();

    let target = server;
    const network: Network = {
      listen: () => assert.fail(),
      connect: (options) => target.clientOptions.network.connect({ ...options, port: target.port }),
    };
    const client = await connect({ network, renewSession: true, onSessionEvent: () => undefined });
    const cache = await new TreeCache<unknown>(client, "/app", { codec }).start();
    const selection = cache.select((view) => view.get("/app/changed"));
    const [before, same] = [selection.getSnapshot(), cache.get("/app/same")?.data];
    const changes: string[] = [];
    cache.onChange((batch) => changes.push(...batch.map(({ type, path }) => `${type} ${path}`)));
    await server.kill();
    await server.advance(30_000);
    target = replacement;
    for (let round = 0; round < 200 && !cache.isCurrent; round++) {
      await server.advance(100);
      await replacement.advance(100);
    }
    const values = [before?.data, cache.get("/app/changed")?.data, selection.getSnapshot()?.data];
    assert.deepEqual([values.map(String), changes], [["old", "new", "new"], ["dataChanged /app/changed"]]);
    if (codec !== undefined) assert.equal(cache.get("/app/same")?.data, same);
    await replacement.stop();
    await server.advanceUntil(Promise.all([cache.close(), client.close()]));
  });
}

recipeTest("a cache reads the nodes that addAuth makes readable", async ({ zk, connect, advance }) => {
  const acl = [digestACL("alice", "secret")];
  await zk.addAuth("digest", "alice:secret");
  await zk.multi().create("/app", "").create("/app/early", "1", { acl }).create("/app/early/below", "2").commit();
  const client = await connect();
  const cache = await new TreeCache(client.chroot("/app"), "/", { codec: text, onError: () => undefined }).start();
  // The server sends no event for this node, so it is not among the cache's problems.
  await zk.create("/app/late", "3", { acl });
  await advance();
  assert.deepEqual([...cache.problems.keys()], ["/early"]);
  await client.addAuth("digest", "alice:secret");
  assert.equal(cache.isCurrent, false);
  await advance();
  assert.deepEqual(viewOf(cache), ["/=", "/early/below=2", "/early=1", "/late=3"]);
  assert.deepEqual([cache.problems.size, cache.isCurrent], [0, true]);
  await cache.close();
});
