import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { lostProperties } from "./lost-properties.ts";

for (const [property, line, isLost] of [
  ["zookeeper.snapCount=5", "snapCount=6", false],
  ["jute.maxbuffer=8000000", "jute.maxbuffer=8000000", false],
  // Apache ignores these lines, so it uses the property.
  ["jute.maxbuffer=8000000", "jute.maxbuffer=1048575", true],
  ["java.security.auth.login.config=/new.conf", "java.security.auth.login.config=/old.conf", true],
] as const) {
  test(`-D${property} is ${isLost ? "lost" : "not lost"} if zoo.cfg has ${line}`, async () => {
    const directory = createTempDirectory();
    const file = join(directory, "zoo.cfg");
    await writeFile(file, line);
    const [name = "", value = ""] = property.split("=");
    const lost = await lostProperties([{ name, value, source: "a unit" }], {
      file,
      overrides: [],
      systemProperties: [],
    });
    assert.equal(lost.length, Number(isLost));
  });
}
