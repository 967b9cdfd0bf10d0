import assert from "node:assert/strict";
import { test } from "node:test";
import { acl, CreateMode, connect, digestACL } from "@vivarium/client";
import { startAdminFixture } from "../testing/admin-fixture.ts";

test("history returns the newest changes that fit into 8 MiB of JSON", async (t) => {
  const { server, admin } = await startAdminFixture(t, {});
  const zk = await connect(`127.0.0.1:${server.address.port}`);
  t.after(() => zk.close());
  // Each change has the old and the new data. JSON takes six bytes for a control character.
  for (const [path, character, expectedCount] of [
    ["/letters", "x", 9],
    ["/controls", "\0", 2],
  ] as const) {
    await zk.create(path, null);
    for (let version = 1; version <= 8; version++) await zk.setData(path, `${version}${character.repeat(300_000)}`);
    const response = await admin.commands?.run({
      name: "history",
      method: "GET",
      query: new URLSearchParams({ path }),
      caller: { via: "gateway", address: "127.0.0.1", certificate: null, credentials: undefined },
    });
    const changes = response?.data?.["changes"] as { after: { data: string } }[];
    assert.deepEqual([changes.length, changes.at(-1)?.after.data[0]], [expectedCount, "8"], path);
  }
});

test("the history of a deleted node says what kind of node it was", async (t) => {
  const { server, admin } = await startAdminFixture(t, { extendedTypesEnabled: "true" });
  const zk = await connect(`127.0.0.1:${server.address.port}`);
  t.after(() => zk.close());
  for (const options of [
    { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: 3_600_000 },
    { mode: CreateMode.CONTAINER },
    { mode: CreateMode.EPHEMERAL },
    {},
  ]) {
    await zk.create("/node", null, options);
    await zk.delete("/node");
  }
  const response = await admin.commands?.run({
    name: "history",
    method: "GET",
    query: new URLSearchParams({ path: "/node" }),
    caller: { via: "gateway", address: "127.0.0.1", certificate: null, credentials: undefined },
  });
  const changes = response?.data?.["changes"] as { what: string; kind?: string; ttlMs?: number }[];
  assert.deepEqual(
    changes.filter(({ what }) => what === "deleted").map(({ kind, ttlMs }) => [kind, ttlMs]),
    [
      ["ttl", 3_600_000],
      ["container", undefined],
      ["ephemeral", undefined],
      ["persistent", undefined],
    ],
  );
});

test("a delete has the node's last ACL, whose password hashes need the admin permission", async (t) => {
  const { server, admin } = await startAdminFixture(t, {});
  const zk = await connect(`127.0.0.1:${server.address.port}`);
  t.after(() => zk.close());
  const owner = digestACL("anna", "password");
  for (const perms of ["r", "ra"]) {
    await zk.create("/node", null, { acl: [acl("world", "anyone", perms), owner] });
    await zk.delete("/node");
  }
  const response = await admin.commands?.run({
    name: "history",
    method: "GET",
    query: new URLSearchParams({ path: "/node" }),
    caller: { via: "gateway", address: "127.0.0.1", certificate: null, credentials: undefined },
  });
  const changes = response?.data?.["changes"] as { what: string; acl: string[] }[];
  assert.deepEqual(
    changes.filter(({ what }) => what === "deleted").map((change) => change.acl),
    [
      ["world:anyone:r", "digest:anna:x:cdrwa"],
      ["world:anyone:ra", `digest:${owner.id.id}:cdrwa`],
    ],
  );
});
