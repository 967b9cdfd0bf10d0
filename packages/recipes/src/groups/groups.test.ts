import assert from "node:assert/strict";
import { once } from "node:events";
import { CreateMode, NoAuthError, READ_ACL_UNSAFE, SessionExpiredError } from "@vivarium/client";
import {
  EvictedError,
  Group,
  Mutex,
  NotHeldError,
  PersistentNode,
  RecipeClosedError,
  SetPartitioner,
  TtlDisabledError,
  TtlNode,
} from "../index.ts";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";
import { ItemList, MAX_PUBLISHED_ITEMS } from "./assignment.ts";

recipeTest(
  "a persistent node is re-created in a new session with its latest data",
  async ({ server, connect, advance }) => {
    const zk = await connect({ renewSession: true });
    const node = new PersistentNode(zk, "/workers/a", "1");
    await node.start();
    assert.equal(server.node("/workers/a")?.data?.toString(), "1");
    await node.set("2");
    const first = server.node("/workers/a")?.stat.ephemeralOwner;
    await server.expireSession(zk);
    await advance(1000);
    assert.equal(server.node("/workers/a")?.data?.toString(), "2");
    assert.notEqual(server.node("/workers/a")?.stat.ephemeralOwner, first);
    await node.close();
    assert.equal(server.node("/workers/a"), undefined);
  },
);

recipeTest("a persistent node is re-created after deletion, at a limited rate", async ({ zk, connect, advance }) => {
  const node = new PersistentNode(await connect(), "/n", "1");
  await node.start();
  const before = (await zk.exists("/"))?.cversion ?? 0;
  for (let times = 0; times < 20; times++) {
    await zk.delete("/n", { ifExists: true });
    await advance(100);
  }
  await advance(1000);
  assert.ok(node.exists);
  const changes = ((await zk.exists("/"))?.cversion ?? 0) - before;
  assert.ok(changes >= 2 && changes <= 8, `deleted and created ${changes} times in 3 seconds`);
  await node.close();
});

recipeTest("a persistent node is re-created after its parent is deleted", async ({ server, zk, connect, advance }) => {
  const node = await new PersistentNode(await connect(), "/some/group/n", "1").start();
  await zk.deleteSubtree("/some");
  await advance(2000);
  assert.equal(server.node("/some/group/n")?.data?.toString(), "1");
  await node.close();
});

recipeTest(
  "a persistent node waits until another session's node at its path is gone",
  async ({ server, zk, connect, advance, assertPending }) => {
    const old = new PersistentNode(zk, "/n", "old");
    await old.start();
    const node = new PersistentNode(await connect(), "/n", "new");
    const ready = node.start();
    await assertPending(ready);
    assert.equal(server.node("/n")?.data?.toString(), "old");
    await old.close();
    await advance();
    await ready;
    assert.equal(server.node("/n")?.data?.toString(), "new");
    await node.close();
  },
);

for (const drop of ["dropNextReply", "dropNextRequest"] as const) {
  interruptedWriteTest(
    `${drop}: a persistent node is created, updated and deleted despite the connection loss`,
    async ({ server, connect, advance }) => {
      const zk = await connect();
      const node = new PersistentNode(zk, "/n", "1");
      server[drop]("create");
      const ready = node.start();
      await advance(3000);
      await ready;
      server[drop]("setData");
      const set = node.set("2");
      await advance(3000);
      await set;
      assert.equal(server.node("/n")?.data?.toString(), "2");
      server[drop]("delete");
      const closed = node.close();
      await advance(3000);
      await closed;
      assert.equal(server.node("/n"), undefined);
      // A node that is closed before it is created must not appear later.
      const other = new PersistentNode(zk, "/other", "1");
      server[drop]("create");
      const refused = assert.rejects(other.start(), RecipeClosedError);
      const otherClosed = other.close();
      await advance(5000);
      await refused;
      await otherClosed;
      assert.equal(server.node("/other"), undefined);
    },
  );
}

recipeTest("a persistent node reports why it cannot be maintained", async ({ server, zk, connect }) => {
  await zk.create("/closed", null, { acl: READ_ACL_UNSAFE });
  await assert.rejects(new PersistentNode(zk, "/closed/n").start(), NoAuthError);
  const node = new PersistentNode(await connect(), "/n");
  await node.start();
  const [other] = server.sessions.filter((id) => id !== zk.session.id);
  await server.expireSession(other ?? 0n);
  await assert.rejects(server.advanceUntil(node.ended), SessionExpiredError);
  await node.close();
});

recipeTest(
  "a group tracks its members and drops those that leave or expire",
  async ({ server, zk, connect, advance }) => {
    const workers = new Group(zk, "/workers");
    await workers.start();
    assert.deepEqual(workers.members, new Map());
    const expiringClient = await connect();
    const [a] = await Promise.all([workers.join("a", "1"), new Group(expiringClient, "/workers").join("b", "2")]);
    await advance();
    assert.deepEqual(
      [...workers.members],
      [
        ["a", "1"],
        ["b", "2"],
      ],
    );
    await a.set("3");
    await server.expireSession(expiringClient);
    await advance();
    assert.deepEqual([...workers.members], [["a", "3"]]);
    await a.close();
    await advance();
    assert.deepEqual([...workers.members], []);
    await workers.close();
  },
);

recipeTest("members of a kazoo party store their names as node data", async ({ server, zk, advance }) => {
  await server.seed({ party: { "0123456789abcdef0123456789abcdef__party__": "kazoo", other: "x" } });
  const party = await new Group(zk, "/party", { format: "kazoo" }).start();
  const membership = await party.join("we");
  await advance();
  assert.deepEqual([...party.members.keys()].sort(), ["kazoo", "we"]);
  assert.match(membership.path, /^\/party\/[0-9a-f]{32}__party__$/);
  await membership.close();
  await party.close();
});

recipeTest(
  "each item has one worker, and a membership change interrupts only the items that move",
  async ({ server, connect, advance }) => {
    const items = Array.from({ length: 12 }, (_, at) => `shard/${at}`);
    const owners = new Map<string, string>();
    // When the server expires a session early, its client does not learn of it immediately.
    let expectsExclusiveOwner = true;
    const startedItems: string[] = [];
    const startMember = async (name: string) => {
      const zk = await connect({ renewSession: true });
      const partitioner = new SetPartitioner(zk, "/shards", items, { name });
      const controller = new AbortController();
      const running = partitioner.run(async (item, lock, stop) => {
        if (expectsExclusiveOwner) assert.equal(owners.get(item), undefined, `${item} has two workers`);
        owners.set(item, name);
        startedItems.push(item);
        assert.ok(lock.isHeld);
        await new Promise<void>((resolve) => stop.addEventListener("abort", () => resolve(), { once: true }));
        if (owners.get(item) === name) owners.delete(item);
      }, controller);
      const end = (): Promise<void> => {
        controller.abort();
        return running;
      };
      return { zk, partitioner, end };
    };
    const a = await startMember("a");
    await advance(100);
    assert.equal(a.partitioner.held.size, 12);
    startedItems.length = 0;
    const b = await startMember("b");
    await advance(100);
    assert.deepEqual(
      [a.partitioner.held.size, b.partitioner.held.size, owners.size, startedItems.length],
      [6, 6, 12, 6],
    );
    expectsExclusiveOwner = false;
    await server.expireSession(b.zk);
    await advance(5000);
    expectsExclusiveOwner = true;
    assert.deepEqual([a.partitioner.held.size, b.partitioner.held.size, owners.size], [6, 6, 12]);
    await server.advanceUntil(a.end());
    await advance(100);
    assert.equal(b.partitioner.held.size, 12);
    await server.advanceUntil(b.end());
    assert.equal(owners.size, 0);
  },
);

recipeTest(
  "an item locked by another client does not block the other items",
  async ({ server, zk, connect, advance }) => {
    const foreignLock = await new Mutex(await connect(), "/shards/locks/b").acquire();
    const partitioner = new SetPartitioner(zk, "/shards", ["a", "b", "c"]);
    const controller = new AbortController();
    const running = partitioner.run(() => undefined, controller);
    await advance(100);
    assert.deepEqual([...partitioner.held].sort(), ["a", "c"]);
    await foreignLock.release();
    await advance(100);
    assert.deepEqual([...partitioner.held].sort(), ["a", "b", "c"]);
    controller.abort();
    await server.advanceUntil(running);
  },
);

recipeTest("a different list that is too long to publish is reported once", async ({ server, zk, advance }) => {
  const errors: unknown[] = [];
  const partitioner = new SetPartitioner(zk, "/shards", ["0", "1"], { onError: (error) => errors.push(error) });
  const controller = new AbortController();
  const running = partitioner.run(() => undefined, controller);
  const { data } = new ItemList(Array.from({ length: MAX_PUBLISHED_ITEMS + 1 }, (_, at) => String(at)));
  const others = ["b", "c"].map((name) => new PersistentNode(zk, `/shards/members/${name}`, data));
  for (const other of others) {
    await other.start();
    await advance(100);
  }
  assert.deepEqual([partitioner.held.size, errors.length], [2, 1]);
  assert.match(String(errors[0]), /member b lists other items than the 2 of this member.*more than 4000 items/);
  controller.abort();
  await server.advanceUntil(Promise.all([running, ...others.map((other) => other.close())]));
});

recipeTest("a task error restarts only the task of its item, and leaks no nodes", async ({ server, zk }) => {
  const controller = new AbortController();
  const errors: unknown[] = [];
  const started: string[] = [];
  const run = new SetPartitioner(zk, "/shards", ["a", "b"], { onError: (error) => errors.push(error) }).run((item) => {
    if (started.push(item) === 3) controller.abort();
    else if (item === "b") throw new RangeError("no b");
  }, controller);
  await server.advanceUntil(run);
  assert.deepEqual(started.sort(), ["a", "b", "b"]);
  assert.deepEqual(errors.map(String), ["RangeError: no b"]);
});

recipeTest(
  "a TTL node exists while it is refreshed and expires afterwards",
  async ({ server, connect, advance }) => {
    const zk = await connect();
    const node = await new TtlNode(zk, "/jobs/last", "17", { ttlMs: 10_000 }).start();
    const { mzxid } = server.node("/jobs/last")?.stat ?? assert.fail();
    await advance(300_000);
    assert.equal(server.node("/jobs/last")?.stat.mzxid, mzxid);
    node.stopRefreshing();
    await advance(5000);
    assert.equal(server.node("/jobs/last")?.data?.toString(), "17");
    await advance(180_000);
    assert.equal(server.node("/jobs/last"), undefined);
    const other = await new TtlNode(zk, "/jobs/other", null, { ttlMs: 10_000 }).start();
    await other.close();
    assert.equal(server.node("/jobs/other"), undefined);
  },
  { settings: { extendedTypesEnabled: true } },
);

interruptedWriteTest(
  "a TTL node is refreshed even if its session is replaced during creation",
  async ({ server, connect, advance }) => {
    const zk = await connect({ renewSession: true });
    server.dropNextRequest("create");
    const starting = new TtlNode(zk, "/last", "17", { ttlMs: 10_000 }).start();
    await advance();
    await server.expireSession(zk);
    const node = await server.advanceUntil(starting);
    await advance(300_000);
    assert.equal(server.node("/last")?.data?.toString(), "17");
    await node.close();
  },
  { settings: { extendedTypesEnabled: true } },
);

recipeTest("the error names the required setting if the servers do not support TTL nodes", async ({ zk }) => {
  const start = new TtlNode(zk, "/n", null, { ttlMs: 1000 }).start();
  await assert.rejects(
    start,
    (error) => error instanceof TtlDisabledError && /extendedTypesEnabled/.test(error.message),
  );
});

recipeTest("set resolves only after it has written, even after a version conflict", async ({ server, zk, connect }) => {
  const node = await new PersistentNode(await connect(), "/n", "1").start();
  // The first write of a connection takes longer, because it opens the write stream.
  await zk.create("/first");
  await server.advance(0);
  server.delay(10);
  const set = node.set("2");
  // The node has read the version, but the response is still in flight.
  await server.advance(5);
  const conflict = zk.setData("/n", "conflict");
  await server.advanceUntil(Promise.all([set, conflict]));
  assert.equal(String(server.node("/n")?.data), "2");
  await server.advanceUntil(node.close());
});

recipeTest("waiting calls of set share one write of the newest value", async ({ server, zk }) => {
  const node = await new PersistentNode(zk, "/n").start();
  await Promise.all(Array.from({ length: 1000 }, (_, index) => node.set(String(index))));
  assert.deepEqual([String(server.node("/n")?.data), server.node("/n")?.stat.version], ["999", 1]);
  await node.close();
});

recipeTest("a superseded set rejects with the write that replaced it", async ({ server, zk }) => {
  const node = await new PersistentNode(zk, "/n", "1").start();
  const calls = [node.set("2"), node.set(Buffer.alloc(2 << 20))];
  const [first, second] = await Promise.all(calls.map((call) => call.catch((error) => error)));
  assert.ok(first instanceof Error && first === second);
  assert.equal(String(server.node("/n")?.data), "1");
  await node.close();
});

// With a delay of 10 ms, the read is in flight after 5 ms, and the write after 15 ms.
for (const [aborted, atMs, mayHaveHappened, stored] of [
  ["old", 5, false, "new"],
  ["new", 5, false, "old"],
  ["old", 15, false, "new"],
  ["new", 15, true, "new"],
] as const) {
  recipeTest(
    `if the ${aborted} set is aborted after ${atMs} ms, the ${stored} one is stored`,
    async ({ server, zk }) => {
      const node = await new PersistentNode(zk, "/n").start();
      await server.advance(0);
      server.delay(10);
      const controller = new AbortController();
      const calls = ["old", "new"].map((data) =>
        data === aborted ? assert.rejects(node.set(data, controller), { mayHaveHappened }) : node.set(data),
      );
      await server.advance(atMs);
      controller.abort();
      await server.advanceUntil(Promise.all(calls));
      await server.advance(1000);
      assert.deepEqual([String(server.node("/n")?.data), server.node("/n")?.stat.version], [stored, 1]);
      await server.advanceUntil(node.close());
    },
  );
}

recipeTest("a rejected set leaves the node and its data in place", async ({ server, connect, advance }) => {
  const zk = await connect({ renewSession: true });
  const node = await new PersistentNode(zk, "/n", "1", { acl: READ_ACL_UNSAFE }).start();
  await assert.rejects(node.set("2"), NoAuthError);
  await server.expireSession(zk);
  await advance(1000);
  assert.deepEqual([node.exists, String(server.node("/n")?.data)], [true, "1"]);
  await node.close();
});

recipeTest("a persistent node that is closed at any step of its start leaves no node", async ({ server, zk }) => {
  server.delay(10);
  for (let afterMs = 0; afterMs <= 80; afterMs += 5) {
    const node = new PersistentNode(zk, `/${afterMs}/n`);
    const starting = Promise.allSettled([node.start()]);
    await server.advance(afterMs);
    await server.advanceUntil(Promise.all([node.close(), starting]));
    await server.advance(100);
    assert.equal(server.node(node.path), undefined);
  }
});

for (const [format, isDeleted] of [
  ["curator", true],
  ["kazoo", false],
] as const) {
  recipeTest(`the node of an empty ${format} group is ${isDeleted ? "deleted" : "kept"}`, async ({ server, zk }) => {
    await (await new Group(zk, "/app/group", { format }).join("a")).close();
    await server.advance(180_000);
    assert.equal(server.node("/app/group") === undefined, isDeleted);
  });
}

for (const foreignError of [new NotHeldError("/other/lock", "deleted"), new EvictedError("/other/lock")]) {
  recipeTest(`a partitioner reports another lock's ${foreignError.name}`, async ({ server, zk }) => {
    const controller = new AbortController();
    const errors: unknown[] = [];
    const run = new SetPartitioner(zk, "/shards", ["a"], { onError: (error) => errors.push(error) }).run(() => {
      if (errors.length === 0) throw foreignError;
      controller.abort();
    }, controller);
    await server.advanceUntil(run);
    assert.deepEqual(errors, [foreignError]);
  });
}

recipeTest("a partitioner passes on the errors of tasks that fail while it stops", async ({ server, zk, advance }) => {
  const errors: unknown[] = [];
  const controller = new AbortController();
  const partitioner = new SetPartitioner(zk, "/shards", ["a", "b"], { onError: (error) => errors.push(error) });
  const run = partitioner.run(async (item, _, stop) => {
    await once(stop, "abort");
    throw new RangeError(item);
  }, controller);
  await advance(100);
  controller.abort();
  await server.advanceUntil(run);
  assert.deepEqual(errors.map(String).sort(), ["RangeError: a", "RangeError: b"]);
});

const TTL_NODES = { settings: { extendedTypesEnabled: true } };

recipeTest(
  "a TTL node expires whenever its process dies during start (Curator issue 1064)",
  async ({ server, connect, advance }) => {
    server.delay(10);
    for (let afterMs = 5; afterMs <= 45; afterMs += 10) {
      const zk = await server.advanceUntil(connect());
      const starting = new TtlNode(zk, `/n${afterMs}`, "17", { ttlMs: 1000 }).start();
      await advance(afterMs);
      await server.advanceUntil(Promise.allSettled([starting, zk.close()]));
    }
    assert.ok(server.node("/n45"));
    await advance(180_000);
    assert.deepEqual(
      Object.keys(server.dump()).filter((path) => path.startsWith("/n")),
      [],
    );
  },
  TTL_NODES,
);

recipeTest(
  "a TTL node adopts a container without children, which then expires",
  async ({ server, zk, advance }) => {
    await zk.create("/n", "orphan", { mode: CreateMode.CONTAINER });
    const node = await new TtlNode(zk, "/n", "17", { ttlMs: 1000 }).start();
    assert.equal(String(server.node("/n")?.data), "17");
    node.stopRefreshing();
    await advance(180_000);
    assert.equal(server.node("/n"), undefined);
    await node.close();
  },
  TTL_NODES,
);

recipeTest(
  "a TTL node reports a late refresh and a failed refresh",
  async ({ server, zk, advance }) => {
    const errors: unknown[] = [];
    const node = await new TtlNode(zk, "/n", "17", { ttlMs: 3000, onError: (error) => errors.push(error) }).start();
    await zk.deleteSubtree("/n");
    await advance(1000);
    assert.equal(String(server.node("/n")?.data), "17");
    assert.match(String(errors.pop()), /had expired or was deleted/);
    await zk.setACL("/n/touch", READ_ACL_UNSAFE);
    await assert.rejects(server.advanceUntil(node.ended), NoAuthError);
    assert.match(errors.join(), /^NoAuthError/);
  },
  TTL_NODES,
);

recipeTest("nodes at one path take turns, even through different chroot views", async (context) => {
  const { server, zk, assertPending } = context;
  await zk.create("/app");
  const first = await new PersistentNode(zk, "/app/n", "first").start();
  const starting = new PersistentNode(zk.chroot("/app"), "/n", "second").start();
  await assertPending(starting);
  await first.close();
  const second = await starting;
  assert.equal(String(server.node("/app/n")?.data), "second");
  await second.close();
});

recipeTest("a persistent node reports once that a node without a session blocks its path", async (context) => {
  const { zk, assertPending } = context;
  await zk.create("/n");
  const errors: unknown[] = [];
  const starting = new PersistentNode(zk, "/n", "1", { onError: (error) => errors.push(error) }).start();
  await assertPending(starting);
  await zk.setData("/n", "changed");
  await assertPending(starting);
  assert.equal(errors.length, 1);
  assert.match(String(errors[0]), /is not ephemeral/);
  await zk.delete("/n");
  await (await starting).close();
});

recipeTest(
  "a TTL node whose close is denied leaves no child that would keep it from expiring",
  async ({ server, zk, advance }) => {
    const node = await new TtlNode(zk, "/jobs/last", "1", { ttlMs: 1000 }).start();
    await zk.setACL("/jobs", READ_ACL_UNSAFE);
    await assert.rejects(node.close(), NoAuthError);
    await advance();
    assert.deepEqual(server.node("/jobs/last")?.children, ["touch"]);
  },
  { settings: { extendedTypesEnabled: true } },
);
