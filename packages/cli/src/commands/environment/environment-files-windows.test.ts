import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { evaluateEnvironmentFiles } from "./environment-files.ts";

test("on Windows, an environment file is refused with advice that does not name chmod", () => {
  const directory = createTempDirectory();
  const evaluate = () => evaluateEnvironmentFiles(join(directory, "zoo.cfg"), {}, "win32");
  assert.deepEqual(evaluate().files, []);
  writeFileSync(join(directory, "java.env"), "JVMFLAGS=-Xmx1g\n");
  assert.throws(evaluate, /cannot be used on Windows.*Move its settings/s);
});
