/** The messages of the errors that only Keeper's operations can cause. */
import assert from "node:assert/strict";
import { serverTest } from "./node-test.ts";

const test = serverTest({ settings: { listMaxNodes: 20 } });

test("a refused atomic call says why, and what to do", async ({ server, client: zk }) => {
  await server.seed(Object.fromEntries(Array.from({ length: 21 }, (_, index) => [`/large/${index}`, ""])));
  await zk.create("/dir");
  await zk.create("/dir/secret", null, { acl: [{ perms: 2, id: { scheme: "world", id: "anyone" } }] });
  const options = { atomic: true };
  await assert.rejects(zk.getChildrenWithData("/large", options), /listMaxNodes.*without atomic/);
  await assert.rejects(zk.getChildrenWithData("/dir", options), /READ in the ACLs of \/dir and of every child/);
  await assert.rejects(zk.deleteSubtree("/zookeeper/quota", options), /delete those nodes one by one/);
});
