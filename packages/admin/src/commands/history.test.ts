import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@vivarium/client";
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
