import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { CreateMode, OPEN_ACL_UNSAFE, type ZooKeeper } from "@vivarium/client";
import { copyTree, moveTree } from "./move-tree.ts";
import { beforeRequest, type Interceptor, loseRequest, record, useEnsemble } from "./testing/ensemble.ts";
import { MARKER, refusal, type Tree } from "./testing/trees.ts";

const SMALL = { "/from": "x", "/from/a": "a" };
const data = "x".repeat(200_000);
const LARGE = { "/from": data, "/from/a": data };

const pathsIn = (top: string) => ({ from: `${top}/from`, to: `${top}/to` });

describe("copyTree and moveTree", () => {
  const { client, store, seed, contentOf } = useEnsemble();
  const createEphemeral = (path: string, zk = client()) => zk.create(path, null, { mode: CreateMode.EPHEMERAL });

  for (const [title, tree, isAtomic] of [
    ["a small tree", SMALL, true],
    ["a tree that exceeds one multi", LARGE, false],
    ["a tree that needs a temporary ACL", { ...SMALL, "/from": { acl: ["world:anyone:rd"] } }, false],
    ["a tree with a counter", { ...SMALL, "/from/e0000000005": null }, false],
  ] as const) {
    test(`a move of ${title} is ${isAtomic ? "" : "not "}atomic`, async () => {
      const [top, requests] = [await seed(tree), [] as string[]];
      const { from, to } = pathsIn(top);
      if ("/from/e0000000005" in tree) await client().delete((await client().create(`${from}/gone`)).path);
      const before = contentOf(from);
      assert.equal(await moveTree(store("anna", record(requests)), { from, to }), Object.keys(tree).length);
      assert.deepEqual([contentOf(from), contentOf(to)], [{}, before]);
      assert.equal(requests.filter((request) => request.startsWith("commit")).length === 1, isAtomic);
    });
  }

  test("a copy skips ephemeral nodes, and creates missing parents", async () => {
    const top = await seed(SMALL);
    await createEphemeral(`${top}/from/lock`);
    assert.equal(await copyTree(store("anna"), { from: `${top}/from`, to: `${top}/from2/to` }), 2);
    assert.deepEqual(contentOf(`${top}/from2/to`), { "/": "x world:anyone:cdrwa 1", "/a": "a world:anyone:cdrwa 0" });
  });

  test("a copy that needs no temporary ACL does not read below an existing destination", async () => {
    const top = await seed({ ...SMALL, "/to": null, "/to/a": null });
    const run = copyTree(store("anna", loseRequest(/^read .*\/to\/a$/)), pathsIn(top));
    await assert.rejects(run, refusal(/Node already exists/));
  });

  const readOnly = { acl: ["world:anyone:r"] };
  const REFUSALS: [title: string, more: Tree, from: string, to: string, message: RegExp][] = [
    ["an invalid destination", {}, "/from", "/to/", /Invalid destination/],
    ["a destination inside the source", {}, "/from", "/from/new", /cannot be copied into itself/],
    ["the source as the destination", {}, "/from", "/from", /cannot be copied into itself/],
    ["a missing source", {}, "/missing", "/to", /Node does not exist/],
    ["an existing destination", { "/to": "x" }, "/from", "/to", /Node already exists/],
    ["an equal read-only destination", { "/a": readOnly, "/b": readOnly }, "/a", "/b", /Node already exists/],
    [
      "an unfinished copy of a source that needs a temporary ACL, unlike this one",
      { "/to": { data: "x", acl: ["world:anyone:cra", MARKER] }, "/to/other": null },
      "/from",
      "/to",
      /Node already exists/,
    ],
    ["an ephemeral source", {}, "/lock", "/to", /Nothing was changed: .*\/lock is ephemeral.$/],
    ["an ephemeral destination", {}, "/from", "/lock", /\/lock is ephemeral, so it cannot be replaced/],
    [
      "an unreadable node",
      { "/from/b": { acl: ["auth::r"] } },
      "/from",
      "/to",
      /\/b is not readable with your permissions.$/,
    ],
    ["a masked hash", { "/from/b": { acl: ["world:anyone:r", "auth::a"] } }, "/from", "/to", /masked password hash/],
  ];

  for (const run of [copyTree, moveTree]) {
    for (const [title, more, from, to, message] of REFUSALS) {
      test(`${run.name} refuses ${title}`, async () => {
        const top = await seed({ ...SMALL, ...more });
        await createEphemeral(`${top}/lock`);
        const before = contentOf(top);
        await assert.rejects(run(store("anna"), { from: `${top}${from}`, to: `${top}${to}` }), refusal(message));
        assert.deepEqual(contentOf(top), before);
      });
    }
  }

  test("a move refuses the server's nodes, which are ordinary nodes in a chroot", async () => {
    const paths = { from: "/zookeeper", to: "/zookeeper/inside" };
    await assert.rejects(moveTree(store("anna"), paths), refusal(/belongs to the server and cannot be moved/));
    await assert.rejects(moveTree({ ...store("anna"), hasChroot: true }, paths), refusal(/into itself/));
  });

  for (const [size, tree] of Object.entries({ small: SMALL, large: LARGE })) {
    for (const [title, more] of Object.entries<Tree>({
      "its root": { "/": { acl: ["world:anyone:cr"] } },
      "a descendant": { "/from/b": { acl: ["world:anyone:cr"] }, "/from/b/c": null, "/from/d": null },
    })) {
      test(`a move of a ${size} tree changes nothing without the permission to delete ${title}`, async () => {
        const top = await seed({ ...tree, ...more });
        await assert.rejects(moveTree(store("anna"), pathsIn(top)), refusal(/^NoAuth.*\nNothing was changed.$/));
        assert.deepEqual(contentOf(`${top}/to`), {});
      });
    }

    test(`a move of a ${size} tree refuses an ephemeral node`, async () => {
      const top = await seed(tree);
      await createEphemeral(`${top}/from/lock`);
      await assert.rejects(moveTree(store("anna"), pathsIn(top)), refusal(/lock is ephemeral, so it cannot be/));
    });

    for (const [write, act] of Object.entries<(zk: ZooKeeper, path: string) => Promise<unknown>>({
      "sets data": (zk, path) => zk.setData(path, "theirs"),
      "sets an ACL": (zk, path) => zk.setACL(path, OPEN_ACL_UNSAFE),
      "recreates a node": (zk, path) => zk.multi().delete(path).create(path, "theirs").commit(),
      "creates a node": (zk, path) => zk.create(`${path}/theirs`),
      "creates an ephemeral node": (zk, path) => createEphemeral(`${path}/theirs`, zk),
    })) {
      test(`a move of a ${size} tree keeps the source if another client ${write}`, async () => {
        const top = await seed(tree);
        const intercept = beforeRequest(/^read .*\/to$/, () => act(client(), `${top}/from/a`));
        const outcome = tree === SMALL ? "Nothing was changed" : "The nodes were written .* Nothing was deleted";
        await assert.rejects(
          moveTree(store("anna", intercept), pathsIn(top)),
          refusal(new RegExp(`^Another client changed .*/from/a.* after it was read.\n${outcome}`)),
        );
        assert.ok("/a" in contentOf(`${top}/from`));
      });
    }
  }

  test("an atomic move notices a node that is recreated after the tree was read again", async () => {
    const top = await seed(SMALL);
    const path = `${top}/from/a`;
    const intercept = beforeRequest(/^stat .*\/from\/a$/, () =>
      client().multi().delete(path).create(path, null).commit(),
    );
    await assert.rejects(moveTree(store("anna", intercept), pathsIn(top)), refusal(/^Another client changed/));
  });

  const LOSSES: [step: string, tree: Tree, intercept: Interceptor, message: RegExp][] = [
    ["its only multi", SMALL, loseRequest(/^commit/), /Either all changes were applied or none/],
    ["the permission check", LARGE, loseRequest(/^commit/), /\nNothing was changed.$/],
    ["a create", LARGE, loseRequest(/^commit create/, 2), /1 of 2 changes were applied. Nothing was deleted/],
    ["the deletes", LARGE, loseRequest(/^commit delete \S+\/a, delete \S+\/from$/), /Compare what is left/],
  ];

  for (const [step, tree, intercept, message] of LOSSES) {
    test(`a move that loses its connection at ${step} says what was changed`, async () =>
      assert.rejects(moveTree(store("anna", intercept), pathsIn(await seed(tree))), refusal(message)));
  }
});
