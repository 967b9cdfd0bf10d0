import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { containerOptions } from "./deployment.ts";

test("in a cgroup, Vivarium has only the options of the image, and Apache a heap of three quarters", () => {
  const dockerfile = readFileSync(new URL("../../../Dockerfile", import.meta.url), "utf8");
  assert.deepEqual(containerOptions(1024, { hasCgroup: true }), {
    nodeOptions: /^ENV NODE_OPTIONS=(.*)$/m.exec(dockerfile)?.[1],
    vivariumSettings: {},
    jvmFlags: ["-Xmx768m"],
  });
});

test("without a cgroup, the servers get the sizes that they would derive from one", () => {
  const { nodeOptions, vivariumSettings, jvmFlags } = containerOptions(512, { hasCgroup: false });
  assert.match(nodeOptions, / --max-old-space-size=256$/);
  assert.deepEqual(vivariumSettings, { memoryLimit: 483_183_820 });
  assert.deepEqual(jvmFlags, ["-Xmx384m", "-XX:MaxRAM=512m"]);
});
