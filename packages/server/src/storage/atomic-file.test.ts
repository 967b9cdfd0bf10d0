import assert from "node:assert/strict";
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { NodeDisk } from "@vivarium/core/runtime";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";
import { writeFileAtomically } from "./atomic-file.ts";

test(
  "a rewritten file and its copy keep the restrictive permissions of the original",
  needsPosix("file modes"),
  async () => {
    const directory = createTempDirectory();
    const [file, copy, other] = ["zoo.cfg", "zoo.cfg.bak", "other"].map((name) => join(directory, name)) as [
      string,
      string,
      string,
    ];
    writeFileSync(file, "ssl.keyStore.password=old");
    chmodSync(file, 0o600);
    const disk = new NodeDisk();
    await writeFileAtomically(disk, file, "ssl.keyStore.password=new");
    await writeFileAtomically(disk, copy, "ssl.keyStore.password=new", { like: file });
    await writeFileAtomically(disk, other, "");
    const permissions = (path: string): number => statSync(path).mode & 0o777;
    assert.equal(readFileSync(file, "utf8"), "ssl.keyStore.password=new");
    assert.deepEqual([permissions(file), permissions(copy)], [0o600, 0o600]);
    assert.equal(permissions(other), 0o640 & ~process.umask());
  },
);
