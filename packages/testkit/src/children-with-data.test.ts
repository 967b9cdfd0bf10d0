/** Tests the client's `getChildrenWithData` against a real server, with the protocol extension and with its fallback. */
import assert from "node:assert/strict";
import {
  BadArgumentsError,
  ClientOptionError,
  type DataCodec,
  MarshallingError,
  NoAuthError,
  NoNodeError,
  UnimplementedError,
} from "@vivarium/client";
import { serverTest } from "./node-test.ts";

const WRITE_ONLY = [{ perms: 2, id: { scheme: "world", id: "anyone" } }];
/** Decodes to the path and text, to show which path the codec receives. */
const labeled: DataCodec<string> = { encode: (text) => Buffer.from(text), decode: (data, path) => `${path}=${data}` };
const TREE = { "/app/dir/a": "1", "/app/dir/b": "2", "/app/dir/b/deep": "3" };

for (const { name, settings, atomic, refusal } of [
  { name: "with extensions", settings: {}, atomic: true },
  { name: "without extensions", settings: { extensionsEnabled: false }, atomic: false, refusal: UnimplementedError },
  { name: "above listMaxNodes", settings: { listMaxNodes: 1 }, atomic: false, refusal: MarshallingError },
]) {
  const test = serverTest({ settings });

  test(`${name}, getChildrenWithData returns what getData returns for each child`, async ({ server, client: root }) => {
    await server.seed(TREE);
    const zk = root.chroot("/app");
    await zk.create("/dir/none", null);
    const list = await zk.getChildrenWithData("/dir", { linearizable: true });
    const children = ["a", "b", "none"].map(async (child) => ({ name: child, ...(await zk.getData(`/dir/${child}`)) }));
    assert.deepEqual(list, { children: await Promise.all(children), stat: await zk.exists("/dir"), atomic });
    const decoded = await zk.chroot("/dir").getChildrenWithData("/", { codec: labeled });
    assert.deepEqual(
      decoded.children.map(({ data }) => data),
      ["/a=1", "/b=2", "/none=null"],
    );
    assert.deepEqual((await zk.getChildrenWithData("/dir/a")).children, []);
  });

  test(`${name}, getChildrenWithData reports invalid calls and an unreadable child`, async ({ server, client: zk }) => {
    await server.seed(TREE);
    await assert.rejects(zk.getChildrenWithData("/missing"), NoNodeError);
    await assert.rejects(zk.getChildrenWithData("dir"), BadArgumentsError);
    await assert.rejects(zk.getChildrenWithData("/app", { atomic: 1 } as never), ClientOptionError);
    await zk.setACL("/app/dir/b", WRITE_ONLY);
    await assert.rejects(zk.getChildrenWithData("/app/dir"), NoAuthError);
  });

  test(`${name}, an atomic list ${atomic ? "succeeds" : "fails instead of falling back"}`, async ({
    server,
    client: zk,
  }) => {
    await server.seed(TREE);
    const calls = [
      () => zk.getChildrenWithData("/app/dir", { atomic: true }),
      () => zk.multiRead().getChildrenWithData("/app/dir").commit(),
    ];
    for (const call of calls) await (refusal === undefined ? call() : assert.rejects(call(), refusal));
    assert.equal(zk.state, "connected");
  });
}

serverTest()("a read transaction mixes getChildrenWithData with other reads", async ({ server, client: root }) => {
  await server.seed(TREE);
  const zk = root.chroot("/app");
  const [missing, list, data, names, decoded] = await zk
    .multiRead()
    .getChildrenWithData("/missing")
    .getChildrenWithData("/dir")
    .getData("/dir/a")
    .getChildren("/dir/b")
    .getChildrenWithData("/dir/b", { codec: labeled })
    .commit();
  assert.ok(missing.status === "rejected" && missing.reason instanceof NoNodeError);
  assert.equal(missing.reason.path, "/missing");
  assert.deepEqual(list, { status: "fulfilled", value: await zk.getChildrenWithData("/dir") });
  assert.deepEqual(data, { status: "fulfilled", value: await zk.getData("/dir/a") });
  assert.deepEqual(names, { status: "fulfilled", value: ["deep"] });
  assert.equal(decoded.status === "fulfilled" && decoded.value.children[0]?.data, "/dir/b/deep=3");
});

serverTest()("the fallback omits a child that is deleted after the listing", async ({ server }) => {
  await server.seed(TREE);
  const zk = await server.connect({ extensions: false });
  // The client falls back without a round trip, so it submits the listing within a few microtasks. The delete follows the
  // listing, and precedes the reads of the children.
  const list = zk.getChildrenWithData("/app/dir");
  for (let microtask = 0; microtask < 100; microtask++) await Promise.resolve();
  await zk.delete("/app/dir/a");
  const { children, stat } = await list;
  assert.deepEqual([children.map(({ name }) => name), stat.numChildren], [["b"], 2]);
});
