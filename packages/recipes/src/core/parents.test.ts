import assert from "node:assert/strict";
import { digestACL, NoAuthError, NoNodeError, OPEN_ACL_UNSAFE, worldACL } from "@vivarium/client";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";
import { MissingChrootError } from "./errors.ts";
import { checkChroot, createParent, MAX_PARENT_CREATIONS, withParent } from "./parents.ts";

recipeTest("withParent sends no extra request if the parent exists", async ({ zk }) => {
  await zk.create("/a");
  const before = zk.counters.requests;
  await withParent(zk, "/a", {}, () => zk.create("/a/b"));
  assert.equal(zk.counters.requests - before, 1);
});

recipeTest("the ACL applies at and below the root, and the data only to the parent", async ({ server, zk }) => {
  const acl = [worldACL("cdrw")];
  await withParent(zk, "/a/b/c", { acl, root: "/a/b", data: "data" }, () => zk.create("/a/b/c/d"));
  const nodes = ["/a", "/a/b", "/a/b/c"].map((path) => [server.node(path)?.acl, server.node(path)?.data]);
  assert.deepEqual(nodes, [
    [OPEN_ACL_UNSAFE, null],
    [acl, null],
    [acl, "data"],
  ]);
});

for (const isContainer of [true, false]) {
  recipeTest(
    `with isContainer ${isContainer}, empty parents are ${isContainer ? "deleted" : "kept"}`,
    async (context) => {
      const { server, zk, advance } = context;
      await withParent(zk, "/a/b", { isContainer }, () => zk.create("/a/b/c"));
      await zk.delete("/a/b/c");
      await advance(180_000);
      assert.deepEqual(Object.keys(server.dump()), isContainer ? [] : ["/a", "/a/b"]);
    },
  );
}

interruptedWriteTest(
  "createParent tolerates a lost reply and a concurrent creator",
  async ({ server, zk, connect }) => {
    const other = await connect();
    server.dropNextReply("create");
    await server.advanceUntil(Promise.all([zk, other].map((client) => createParent(client, "/a/b/c", {}))));
    assert.deepEqual(Object.keys(server.dump()), ["/a", "/a/b", "/a/b/c"]);
  },
);

recipeTest("withParent gives up if the write keeps failing with NoNodeError", async ({ zk }) => {
  let attempts = 0;
  const write = (): Promise<unknown> => {
    attempts++;
    return zk.create("/missing/child");
  };
  await assert.rejects(withParent(zk, "/a", {}, write), NoNodeError);
  assert.equal(attempts, MAX_PARENT_CREATIONS + 1);
});

recipeTest("parents need rights only on their nearest existing ancestor", async ({ server, zk, connect }) => {
  await server.seed({ "app/team": null });
  for (const path of ["/app", "/"]) await zk.setACL(path, [digestACL("admin", "secret")]);
  await createParent(zk, "/app/team/a/b", {});
  await assert.rejects(createParent(zk, "/app/other/a", {}), NoAuthError);
  await checkChroot(await connect({ chroot: "/app" }));
  assert.deepEqual(Object.keys(server.dump("/app")), ["/team", "/team/a", "/team/a/b"]);
});

recipeTest("a missing chroot is reported and never created", async ({ server, connect }) => {
  const zk = await connect({ chroot: "/missing" });
  await assert.rejects(checkChroot(zk), MissingChrootError);
  for (const parent of ["/", "/a/b"]) {
    const writing = withParent(zk, parent, {}, () => zk.create("/a/b/c"));
    await assert.rejects(writing, { name: "MissingChrootError", path: "/missing" });
  }
  assert.deepEqual(server.dump(), {});
});

recipeTest("createParent continues in the next session", async ({ server, connect }) => {
  const zk = await connect({ renewSession: true });
  server.pause();
  const creating = createParent(zk, "/a/b", {});
  await server.advance(30_000);
  server.resume();
  await server.advanceUntil(creating);
  assert.deepEqual(Object.keys(server.dump()), ["/a", "/a/b"]);
});
