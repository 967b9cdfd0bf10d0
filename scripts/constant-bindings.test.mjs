import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { withConstantBindings } from "./constant-bindings.mjs";

const changes = ["n = 2", "n++", "[n] = [2]", "({ x: n = 2 } = {})", "for (n of [2]);", "[...[n]] = [2]"];

for (const change of changes) {
  test(`constants become const, and who imports a variable still sees ${change}`, async (t) => {
    const chunks = withConstantBindings(
      new Map([
        ["./a.mjs", `var A = \`─\nvar x\`;\nvar n = 1;\nfunction change() { ${change} }\nexport { A, n, change };`],
        [
          "./b.mjs",
          'import { A as B, n, change } from "./a.mjs";\nchange();\nvar seen = [B, n];\nexport { seen as default };',
        ],
      ]),
    );
    assert.match(chunks.get("./a.mjs"), /^const A = /);
    assert.match(chunks.get("./b.mjs"), /const B = /);
    const folder = mkdtempSync(join(tmpdir(), "vivarium-chunks-"));
    t.after(() => rmSync(folder, { recursive: true }));
    for (const [name, code] of chunks) writeFileSync(join(folder, name), code);
    assert.deepEqual((await import(pathToFileURL(join(folder, "b.mjs")))).default, ["─\nvar x", 2]);
  });
}
