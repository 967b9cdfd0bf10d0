import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { copyData } from "./data-directory.ts";

const cases = [
  {
    title: "leaves out older snapshots and logs",
    complete: ["snapshot.0", "snapshot.9", "snapshot.10"],
    other: ["log.1", "log.a", "log.12"],
    copied: ["log.12", "log.a", "snapshot.10"],
  },
  {
    title: "ignores snapshots that are still being written",
    complete: ["snapshot.0", "snapshot.20.tmp"],
    other: ["snapshot.10", "log.1", "log.11"],
    copied: ["log.1", "log.11", "snapshot.0"],
  },
];

for (const { title, complete, other, copied } of cases) {
  test(`copyData ${title}`, (t) => {
    const from = mkdtempSync(join(tmpdir(), "vivarium-bench-"));
    t.after(() => rmSync(from, { recursive: true }));
    mkdirSync(join(from, "version-2"));
    for (const name of complete) writeFileSync(join(from, "version-2", name), "ZKSN\0\0\0\x01/");
    for (const name of other) writeFileSync(join(from, "version-2", name), "ZK");
    const to = join(from, "copy");
    copyData({ from, to });
    assert.deepEqual(readdirSync(join(to, "version-2")).sort(), copied);
  });
}
