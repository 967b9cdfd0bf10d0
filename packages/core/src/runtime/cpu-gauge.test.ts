import assert from "node:assert/strict";
import { test } from "node:test";
import { cgroupQuotaCores, readCpuTimes } from "./cpu-gauge.ts";

const V1 = "5:cpuset:/other\n4:cpu,cpuacct:/docker/1f\n0::/\n";

const cases: readonly [name: string, cgroup: string | undefined, files: Record<string, string>, cores: number][] = [
  ["no cgroups", undefined, {}, Infinity],
  ["version 2 without a quota", "0::/\n", { "cpu.max": "max 100000\n" }, Infinity],
  ["version 2 in a container", "0::/\n", { "cpu.max": "150000 100000\n" }, 1.5],
  [
    "version 2 with a lower quota on an ancestor",
    "0::/a.slice/zk.service\n",
    { "a.slice/cpu.max": "50000 100000\n", "a.slice/zk.service/cpu.max": "400000 100000\n" },
    0.5,
  ],
  ["version 1 without a quota", V1, { "cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n" }, Infinity],
  ["version 1 in a container", V1, { "cpu/cpu.cfs_quota_us": "200000\n", "cpu/cpu.cfs_period_us": "100000\n" }, 2],
  [
    "version 1 on the host",
    V1,
    { "cpu/docker/1f/cpu.cfs_quota_us": "300000\n", "cpu/docker/1f/cpu.cfs_period_us": "100000\n" },
    3,
  ],
];

for (const [name, cgroup, files, cores] of cases) {
  test(`the CPU quota is ${cores} cores with ${name}`, () => {
    const read = (path: string) => (path === "/proc/self/cgroup" ? cgroup : files[path.replace("/sys/fs/cgroup/", "")]);
    assert.equal(cgroupQuotaCores(read), cores);
  });
}

test("the machine's idle time is known on Linux", () => {
  assert.equal(Number.isFinite(readCpuTimes().machineIdleMs), process.platform === "linux");
});
