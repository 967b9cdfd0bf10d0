import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { TestServer } from "@vivarium/testkit";
import { startGateway } from "./testing/gateway-fixture.ts";
import { namesBelow } from "./walk.ts";

test("paging through a large directory includes nodes created between pages, at any depth", async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const zk = await server.connect();
  const transaction = zk.multi().create("/big", null);
  for (let nth = 1000; nth < 6000; nth++) transaction.create(`/big/${nth}`, null);
  await transaction.commit();
  const page = (...after: string[]) =>
    namesBelow(zk, "/big", { after, recursive: true, limit: 2, reserveMemory: () => {} });
  assert.deepEqual(await page(), { names: ["1000", "1001"], isLastPage: false });
  await zk.create("/big/1001/a");
  assert.deepEqual(await page("1001"), { names: ["1001/a", "1002"], isLastPage: false });
  await zk.create("/big/last");
  assert.deepEqual(await page("5998"), { names: ["5999", "last"], isLastPage: true });
});

test("a recursive walk charges the full name of each node, and stops at the memory limit", async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const zk = await server.connect();
  await zk.create(`/${"x".repeat(1000)}`.repeat(20), null, { makeParents: true });
  let heldBytes = 0;
  const reserveMemory = (bytes: number) => {
    heldBytes += bytes;
    if (heldBytes > 100_000) throw new Error("no space");
  };
  await assert.rejects(namesBelow(zk, "/", { after: [], recursive: true, limit: 100, reserveMemory }), /no space/);
});

test("order=created follows the server's cursor, and omits children created after the first page", async (t) => {
  const { send, server } = await startGateway(t);
  const zk = await server.connect();
  const names = Array.from({ length: 40 }, (_, nth) => `n ${40 - nth}`);
  await zk.create("/a");
  await Promise.all(names.map((name) => zk.create(`/a/${name}`, "x".repeat(100_000))));
  for (const [query, sizes] of [
    ["limit=20", [20, 20]],
    ["limit=30&include=stat", [30, 10]],
    ["include=data", [16, 16, 8]],
  ] as const) {
    const pages: string[][] = [];
    for (let next: string | undefined = ""; next !== undefined;) {
      const response = await send("GET", `/v1/children/a?order=created&${query}&after=${next}`);
      const page = (await response.json()) as { children: { name: string }[]; next?: string };
      pages.push(page.children.map(({ name }) => name));
      next = page.next;
      await zk.ensurePath("/a/late");
    }
    await zk.delete("/a/late");
    assert.deepEqual([pages.flat(), pages.map(({ length }) => length)], [names, sizes]);
  }
  for (const [query, status] of Object.entries({ "recursive=true": 422, "after=n1": 400 })) {
    assert.equal((await send("GET", `/v1/children/a?order=created&${query}`)).status, status);
  }
});

test("order=created is 501 on a server without paged children, where order=name still works", async (t) => {
  const { send } = await startGateway(t, {}, { settings: { extensionsEnabled: false } });
  const response = await send("GET", "/v1/children/?order=created");
  assert.deepEqual([response.status, ((await response.json()) as { code: string }).code], [501, "UNIMPLEMENTED"]);
  assert.equal((await send("GET", "/v1/children/")).status, 200);
});

test("a walk lists a directory that is too large for getChildren", async (t) => {
  setInternalSizes({ childrenPageBytes: 30 });
  t.after(() => setInternalSizes({}));
  const server = await TestServer.start({ time: "virtual", settings: { getChildrenMaxBytes: 1 } });
  t.after(() => server.stop());
  await server.seed({ "/a/e": "", "/a/d/y": "", "/a/d/x": "", "/a/c": "", "/a/b": "" });
  const walk = { after: ["b"], recursive: true, limit: 9, reserveMemory: () => {} };
  const page = await namesBelow(await server.connect(), "/a", walk);
  assert.deepEqual(page, { names: ["c", "d", "d/x", "d/y", "e"], isLastPage: true });
});
