import assert from "node:assert/strict";
import { test } from "node:test";
import { examineFailoverCapacity } from "./failover-capacity.ts";

const member = (
  metrics: object,
  view: { isServing: boolean; client: string | null } = { isServing: true, client: "zk:2181" },
) => ({
  name: "server 1",
  view,
  metrics: new Map(Object.entries(metrics)),
});
const full = (limit: string) =>
  member({ [`${limit}_client_load_bytes`]: 3 << 20, [`${limit}_client_headroom_bytes`]: 1 << 20 });
const three = (limit: string) => [full(limit), full(limit), full(limit)];

for (const { about, members, expected } of [
  { about: "a full budget", members: three("budget"), expected: /3\.0 MiB.* 2\.0 MiB.*more memory/ },
  { about: "a full share of the heap", members: three("heap"), expected: /3\.0 MiB.* 2\.0 MiB.*max-old-space-size/ },
  {
    about: "a stopped fourth member",
    members: [...three("budget"), member({}, { isServing: false, client: "zk:2181" })],
    expected: /MiB/,
  },
  {
    about: "a member that was not queried",
    members: [...three("budget"), member({}, { isServing: false, client: null })],
  },
  { about: "an Apache member", members: [...three("budget"), member({ watch_count: 5 })] },
]) {
  test(`failover-capacity is ${expected ? "" : "not "}reported with ${about}`, () => {
    const { findings } = examineFailoverCapacity(members);
    assert.match(findings.map(({ evidence, remedy }) => `${evidence} ${remedy}`).join(), expected ?? /^$/);
  });
}
