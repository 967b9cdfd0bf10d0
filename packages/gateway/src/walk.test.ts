import assert from "node:assert/strict";
import { test } from "node:test";
import { TestServer } from "@vivarium/testkit";
import { namesBelow } from "./walk.ts";

test("paging through a large directory includes nodes created between pages, at any depth", async (t) => {
  const server = await TestServer.start();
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
  const server = await TestServer.start();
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
