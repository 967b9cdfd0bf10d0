import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { parseMemoryCgroup } from "./memory-cgroups.ts";

const cases = [
  { title: "version 2", text: "0::/user.slice/a:b.scope\n", version: 2, path: "/sys/fs/cgroup/user.slice/a:b.scope" },
  { title: "both versions", text: "0::/\n5:cpu:/x\n4:memory:/job\n", version: 1, path: "/sys/fs/cgroup/memory/job" },
];

for (const { title, text, version, path } of cases) {
  test(`finds the memory cgroup on a machine with ${title}`, () => {
    assert.deepEqual(parseMemoryCgroup(text), { version, directory: join(path) });
  });
}

test("finds no memory cgroup without that controller", () => {
  assert.equal(parseMemoryCgroup("1:cpu,cpuacct:/\n"), undefined);
});
