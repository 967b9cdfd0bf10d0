/** Checks that the recipes that maintain a node at a fixed path never write or delete the node of a successor. */
import assert from "node:assert/strict";
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { ObservedClient } from "../contract/observed-client.ts";
import { Group, PersistentNode, RecipeError, ServiceDiscovery, TtlNode } from "../index.ts";
import { recipeTest } from "../testing/recipe-test.ts";

const PATH = "/services/api/one";
const TTL_NODES = { settings: { extendedTypesEnabled: true } };
const FAULTS = [
  ["dropNextReply", false],
  ["dropNextReply", true],
  ["dropNextRequest", false],
  ["dropNextRequest", true],
] as const;

interface Owner {
  close(options?: WaitOptions): Promise<void>;
  set?(data: string, options?: WaitOptions): Promise<void>;
}

async function register(zk: ZooKeeper, payload: string, serviceType: "DYNAMIC" | "STATIC"): Promise<Owner> {
  const discovery = new ServiceDiscovery(zk, "/services");
  const registration = await discovery.register({ name: "api", id: "one", payload, serviceType });
  return {
    close: (options) => registration.close(options),
    set: (data, options) => registration.update({ payload: data }, options),
  };
}

const OWNERS = {
  PersistentNode: (zk, data) => new PersistentNode(zk, PATH, data).start(),
  Group: (zk, data) => new Group(zk, "/services/api").join("one", data),
  "dynamic registration": (zk, data) => register(zk, data, "DYNAMIC"),
  "static registration": (zk, data) => register(zk, data, "STATIC"),
  TtlNode: (zk, data) => new TtlNode(zk, PATH, data, { ttlMs: 60_000 }).start(),
} satisfies Record<string, (zk: ZooKeeper, data: string) => Promise<Owner>>;

for (const [name, open] of Object.entries<(zk: ZooKeeper, data: string) => Promise<Owner>>(OWNERS)) {
  const writes =
    name === "TtlNode"
      ? ([["close", "multi"]] as const)
      : ([
          ["close", "delete"],
          ["set", "setData"],
        ] as const);
  for (const [method, op] of writes) {
    for (const [drop, resolveWrites] of FAULTS) {
      recipeTest(
        `${name}: ${method} does not affect a successor's node after ${drop}${resolveWrites ? " (with write resolution)" : ""}`,
        async ({ server, zk, advance }) => {
          const client = new ObservedClient(1000);
          await client.connect(server, { resolveWrites, sessionTimeoutMs: 10_000, backoff: { maxMs: 100 } });
          const predecessor = await open(client.zk, "old");
          client.isPartitioned = true;
          server[drop](op);
          const limit = { timeoutMs: 2000 };
          const call = Promise.allSettled([method === "set" ? predecessor.set?.("late", limit) : predecessor.close()]);
          await advance();
          assert.equal(client.zk.state, "suspended");
          await zk.deleteSubtree(PATH);
          const successor = await open(zk, "new");
          const before = server.node(PATH) ?? assert.fail();
          client.isPartitioned = false;
          await server.advanceUntil(call);
          await server.advanceUntil(predecessor.close());
          const after = server.node(PATH);
          assert.deepEqual([after?.stat.czxid, after?.data], [before.stat.czxid, before.data]);
          await successor.close();
          assert.equal(server.node(PATH), undefined);
        },
        TTL_NODES,
      );
    }
  }
}

for (const name of ["static registration", "TtlNode"] as const) {
  recipeTest(
    `${name}: a restart writes its own data, and the predecessor's close leaves it`,
    async ({ server, zk, connect }) => {
      const predecessor: Owner = await OWNERS[name](await connect(), "old");
      const successor = await OWNERS[name](zk, "new");
      if (predecessor.set !== undefined) await assert.rejects(predecessor.set("late"), RecipeError);
      await predecessor.close();
      assert.match(String(server.node(PATH)?.data), /new/);
      await successor.close();
      assert.equal(server.node(PATH), undefined);
    },
    TTL_NODES,
  );
}

recipeTest(
  "a persistent node leaves the node of its abandoned session to the servers",
  async ({ server, connect, advance, assertPending }) => {
    const zk = await connect({ renewSession: true, backoff: { maxMs: 100 } });
    const [kept, closed] = await Promise.all(["/kept", "/closed"].map((path) => new PersistentNode(zk, path).start()));
    assert.ok(kept && closed);
    const abandoned = zk.session.id;
    await server.kill();
    await advance(30_000);
    await server.restart();
    await advance(1000);
    // That session can expire at any time, so a delete from the new session could hit a successor's node.
    assert.equal(zk.state, "connected");
    assert.deepEqual([server.node("/kept")?.stat.ephemeralOwner, kept.exists], [abandoned, false]);
    const closing = closed.close();
    await assertPending(closing);
    await server.expireSession(abandoned);
    await server.advanceUntil(closing);
    await advance();
    assert.deepEqual([server.node("/kept")?.stat.ephemeralOwner, server.node("/closed")], [zk.session.id, undefined]);
    await kept.close();
  },
);

recipeTest("two persistent nodes of one client at one path take turns", async ({ server, zk, assertPending }) => {
  const first = await new PersistentNode(zk, "/n", "first").start();
  const starting = new PersistentNode(zk, "/n", "second").start();
  await assertPending(starting);
  assert.equal(String(server.node("/n")?.data), "first");
  await first.close();
  const second = await starting;
  assert.equal(String(server.node("/n")?.data), "second");
  await second.close();
});
