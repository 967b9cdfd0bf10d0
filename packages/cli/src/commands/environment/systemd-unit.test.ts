import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { loadServerConfig } from "./load-server-config.ts";

const unit = readFileSync(new URL("../../../../../deploy/vivarium.service", import.meta.url), "utf8");
const valuesOf = (key: string) =>
  unit.split(/\r?\n/).flatMap((line) => (line.startsWith(`${key}=`) ? [line.slice(key.length + 1)] : []));

test("the systemd unit gives the server 55 s to stop, which is less than TimeoutStopSec", async (t) => {
  const variables = valuesOf("Environment").map((assignment) => {
    // systemd treats white space, quotes, backslashes and percent signs specially, and this test does not.
    const [, name, value] = /^(\w+)=([^\s"'\\%]*)$/.exec(assignment) ?? assert.fail(`cannot parse ${assignment}`);
    return [name, value];
  });
  t.mock.property(process, "env", Object.fromEntries(variables));
  const file = join(createTempDirectory(), "zoo.cfg");
  const shutdownTimeoutMs = async (line: string) => {
    writeFileSync(file, `dataDir=data\nclientPort=2181\n${line}`);
    const { config, warnings } = await loadServerConfig({ file });
    assert.deepEqual(warnings, []);
    return config.shutdownTimeoutMs;
  };

  const timeoutMs = await shutdownTimeoutMs("");
  assert.equal(timeoutMs, 55_000);
  assert.ok(timeoutMs < 1000 * Number(valuesOf("TimeoutStopSec").at(-1)));
  assert.equal(await shutdownTimeoutMs("shutdownTimeoutMs=20000"), 20_000);
});
