import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { findTestFiles, isSlow } from "./test-files.mjs";
import { writeGroups } from "./test-groups.mjs";

const found = findTestFiles();

for (const [path, suite] of [
  ["packages/cli/dist/smoke.test.js", "unit"],
  ["scripts/test-files.test.mjs", "unit"],
  ["packages/recipes/dist/contract/contract.slow.test.js", "integration"],
  ["tests/integration/dist/cli/process.test.js", "integration"],
  ["tests/interop/lib/data-dir.unit.test.mjs", "integration"],
  ["tests/interop/tls/tls.test.mjs", "interop"],
]) {
  test(`${path} belongs to the ${suite} tests`, () => {
    assert.equal(found.includes(path), suite !== "interop");
    assert.equal(isSlow(path), suite !== "unit");
  });
}

const LAST_FILE = `test("the last file", () => assert.equal(process.env.CHANGED, undefined));`;

for (const [title, source, exitCode, output = /✔ the last file/] of [
  ["changes the environment", `test("", async () => { await delay(1); process.env.CHANGED = "1"; });`, 0],
  ["has a failing test", `test("", () => assert.fail());`, 1],
  ["has a failing hook", `test("", () => {}); after(() => assert.fail());`, 1],
  ["fails to load", "assert.fail();", 1],
  ["has an unhandled rejection", `test("", () => void Promise.reject(new Error()));`, 1],
  ["exits the process", `test("", () => process.exit(0));`, 1, /exited during \.\/0\.mjs/],
]) {
  test(`a group whose first file ${title} exits with ${exitCode}`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), "vivarium-group-"));
    t.after(() => rmSync(directory, { recursive: true }));
    const imports = `import assert from "node:assert/strict";
      import { after, test } from "node:test";
      import { setTimeout as delay } from "node:timers/promises";`;
    const files = [source, LAST_FILE].map((text, index) => {
      writeFileSync(join(directory, `${index}.mjs`), `${imports}\n${text}`);
      return `./${index}.mjs`;
    });
    // With this variable, the child would report to the test runner of this process.
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
    const args = [
      "--test",
      `--test-reporter=${new URL("./test-reporter.mjs", import.meta.url)}`,
      ...writeGroups(files),
    ];
    const { status, stdout } = spawnSync(process.execPath, args, { cwd: directory, env, encoding: "utf8" });
    assert.match(stdout, output);
    assert.equal(status, exitCode, stdout);
  });
}
