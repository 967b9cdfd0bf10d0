/** The client's createIfAbsent, checkAbsent and deleteSubtree, on a server with and without the protocol extensions. */
import assert from "node:assert/strict";
import { describe } from "node:test";
import { CreateMode, json, READ_ACL_UNSAFE, type ZooKeeper } from "@vivarium/client";
import { serverTest } from "./node-test.ts";

const MAX_NODES = 10;

async function createAll(zk: ZooKeeper, paths: readonly string[]): Promise<void> {
  const transaction = zk.multi();
  for (const path of paths) transaction.create(path);
  await transaction.commit();
}

const childrenOf = (parent: string, count: number) => Array.from({ length: count }, (_, index) => `${parent}/${index}`);

for (const extensionsEnabled of [true, false]) {
  describe(`with extensionsEnabled=${extensionsEnabled}`, () => {
    const settings = { extensionsEnabled, recursiveDeleteMaxNodes: MAX_NODES };
    const test = serverTest({ time: "virtual", settings });

    test("createIfAbsent and checkAbsent take effect in call order, below a chroot", async ({ server }) => {
      const root = await server.connect();
      await root.create("/app");
      const zk = root.chroot("/app");
      const outcomes = await Promise.allSettled([
        zk.checkAbsent("/a"),
        zk.createIfAbsent("/a/b"),
        zk.createIfAbsent("/a", [1], { codec: json<number[]>() }),
        zk.createIfAbsent("/a", "other", { mode: CreateMode.EPHEMERAL }),
        zk.checkAbsent("/a", { linearizable: true }),
        zk.createIfAbsent("/a/b", null, { mode: CreateMode.EPHEMERAL }),
        zk.createIfAbsent("/c", null, { mode: CreateMode.CONTAINER }),
        zk.createIfAbsent("/d", null, { mode: CreateMode.PERSISTENT_SEQUENTIAL as never }),
      ]);
      assert.deepEqual(
        outcomes.map((o) => (o.status === "fulfilled" ? o.value : `${o.reason.name} ${o.reason.op} ${o.reason.path}`)),
        [
          undefined,
          "NoNodeError createIfAbsent /a/b",
          undefined,
          undefined,
          "NodeExistsError checkAbsent /a",
          undefined,
          undefined,
          "BadArgumentsError createIfAbsent /d",
        ],
      );
      assert.equal((await root.getData("/app/a")).data?.toString(), "[1]");
      assert.deepEqual(await zk.getEphemerals(), ["/a/b"]);
      await zk.multi().create("/c/x").delete("/c/x").commit();
      await server.advance(61_000);
      assert.equal(server.node("/app/c"), undefined, "the empty container is deleted");
    });

    test("deleteSubtree deletes a subtree of any shape and size", async ({ server }) => {
      const zk = await server.connect();
      const small = childrenOf("/t/small", 60).flatMap((path) => [path, ...childrenOf(path, 2)]);
      const deep = Array.from({ length: 15 }, (_, depth) => `/t${"/d".repeat(depth + 1)}`);
      await createAll(zk, ["/t", "/tt", "/t/small", ...small, ...deep, "/t/wide", ...childrenOf("/t/wide", 5100)]);
      await zk.create("/t/d/read-only", null, { acl: READ_ACL_UNSAFE });
      await zk.deleteSubtree("/t");
      assert.deepEqual((await zk.getChildren("/")).children.sort(), ["tt", "zookeeper"]);
    });

    test("deleteSubtree deletes what only ordinary deletes accept", async ({ server }) => {
      const zk = await server.connect();
      await createAll(zk, ["/t", "/zookeeper/quota/t", "/zookeeper/quota/t/x"]);
      await zk.create("/t/read-only", null, { acl: READ_ACL_UNSAFE });
      for (const path of ["/t", "/zookeeper/quota/t"]) {
        await zk.deleteSubtree(path);
        assert.equal(await zk.exists(path), null);
      }
    });

    if (!extensionsEnabled) {
      test("an atomic delete and a transaction with an extended part fail without a change", async ({ server }) => {
        const zk = await server.connect();
        await zk.create("/t");
        const refusal = { name: "UnimplementedError", mayHaveHappened: false, message: /keeper-writes/ };
        await assert.rejects(zk.deleteSubtree("/t", { atomic: true }), refusal);
        await assert.rejects(zk.multi().delete("/t").checkAbsent("/t").commit(), refusal);
        await assert.rejects(zk.multi().delete("/t").createIfAbsent("/u").commit(), refusal);
        await assert.rejects(zk.multi().deleteSubtree("/t").commit(), refusal);
        assert.notEqual(await zk.exists("/t"), null);
      });
      return;
    }

    test("deleteSubtree puts as many whole subtrees into one transaction as the server allows", async ({ server }) => {
      const zk = await server.connect();
      await createAll(zk, ["/t", ...childrenOf("/t", 6).flatMap((path) => [path, ...childrenOf(path, 4)])]);
      const sizes = new Map<unknown, number>();
      const listener = ({ zxid }: { zxid: unknown }) => void sizes.set(zxid, (sizes.get(zxid) ?? 0) + 1);
      await zk.addWatch("/t", { recursive: true, listener });
      await zk.deleteSubtree("/t");
      assert.deepEqual([...sizes.values()], [MAX_NODES, MAX_NODES, MAX_NODES, 1]);
    });

    for (const fault of ["dropNextReply", "dropNextRequest"] as const) {
      test(`after ${fault}, a transaction settles with its original results or error`, async ({ server }) => {
        const zk = await server.connect();
        await createAll(zk, ["/t", ...childrenOf("/t", 3), "/u", "/kept"]);
        const commit = () => {
          server[fault]("multi");
          const transaction = zk.multi().deleteSubtree("/t").delete("/u").deleteSubtree("/missing");
          const created = transaction.createIfAbsent("/kept").createIfAbsent("/u").checkAbsent("/t");
          return server.advanceUntil(
            created.create("/t").setData("/t", "x").checkAbsent("/done").create("/done").commit(),
          );
        };
        const results = await commit();
        assert.deepEqual(results.slice(0, 6), new Array(6).fill(undefined));
        assert.deepEqual(
          [results[6].path, results[7].version, results[8], results[9].path],
          ["/t", 1, undefined, "/done"],
        );
        await assert.rejects(commit(), { name: "NodeExistsError", op: "checkAbsent", path: "/done", index: 8 });
      });

      test(`after ${fault}, a write outside a transaction settles with its original outcome`, async ({ server }) => {
        const zk = await server.connect();
        await createAll(zk, ["/t", ...childrenOf("/t", MAX_NODES)]);
        const deleteAtomically = () => {
          server[fault]("deleteSubtree");
          return server.advanceUntil(zk.deleteSubtree("/t", { atomic: true }));
        };
        await assert.rejects(deleteAtomically(), { name: "NotEmptyError", mayHaveHappened: false });
        await zk.delete("/t/0");
        await deleteAtomically();
        server[fault]("createIfAbsent");
        await server.advanceUntil(zk.createIfAbsent("/t"));
        assert.deepEqual(await zk.listSubtree("/t"), ["/t"]);
      });
    }

    test("an atomic delete removes the whole subtree or nothing", async ({ server }) => {
      const zk = await server.connect();
      await createAll(zk, ["/t", ...childrenOf("/t", MAX_NODES)]);
      const atomicDelete = () => zk.deleteSubtree("/t", { atomic: true });
      await assert.rejects(atomicDelete(), { name: "NotEmptyError", message: /recursiveDeleteMaxNodes/ });
      await zk.delete("/t/0");
      await zk.setACL("/t/1", READ_ACL_UNSAFE);
      await assert.rejects(atomicDelete(), { name: "NoAuthError", message: /every node that it deletes/ });
      await zk.delete("/t/1");
      assert.equal(await zk.getAllChildrenNumber("/t"), MAX_NODES - 2);
      await atomicDelete();
      assert.equal(await zk.exists("/t"), null);
    });

    test("a transaction returns one result for each operation, and names the one that failed", async ({ server }) => {
      const root = await server.connect();
      await createAll(root, ["/app", "/app/t", "/app/t/x"]);
      const zk = root.chroot("/app");
      const replace = () => zk.multi().deleteSubtree("/t").createIfAbsent("/t").checkAbsent("/done").create("/done");
      const [deleted, created, checked, done] = await replace().commit();
      assert.deepEqual([deleted, created, checked, done.path], [undefined, undefined, undefined, "/done"]);
      assert.deepEqual(await zk.listSubtree("/t"), ["/t"]);
      await assert.rejects(replace().commit(), { name: "NodeExistsError", op: "checkAbsent", path: "/done", index: 2 });
    });
  });
}

serverTest()("the example atomic-cleanup runs", async ({ server }) => {
  const { atomicCleanup } = await import(new URL("../../../examples/atomic-cleanup.mjs", import.meta.url).href);
  assert.deepEqual(await atomicCleanup(server.connectString, () => undefined), [
    "ada: accepted",
    "grace: accepted",
    "summary: ada=3 grace=4",
    "linus: too late",
  ]);
});
