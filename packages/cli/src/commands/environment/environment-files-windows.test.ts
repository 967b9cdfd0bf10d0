import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { evaluateEnvironmentFiles } from "./environment-files.ts";

test("on Windows, an environment file is refused with advice that does not name chmod", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "vivarium-env-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const evaluate = () => evaluateEnvironmentFiles(join(directory, "zoo.cfg"), {}, "win32");
  assert.deepEqual(evaluate().files, []);
  writeFileSync(join(directory, "java.env"), "JVMFLAGS=-Xmx1g\n");
  assert.throws(evaluate, /cannot be used on Windows.*Move its settings/s);
});
