import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { NodeDisk, VirtualClock } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { DataVolume } from "./data-volume.ts";

for (const [name, kind] of [
  ["data", "misplaced"],
  ["preserved", "empty"],
] as const) {
  test(`a volume whose only snapshot is in ${name}/version-2 counts as ${kind}`, async () => {
    const dataDir = createTempDirectory();
    await mkdir(join(dataDir, name, "version-2"), { recursive: true });
    await writeFile(join(dataDir, name, "version-2", "snapshot.0"), "");
    const paths = { dataDir, dataLogDir: dataDir, configFile: join(dataDir, "conf", "zoo.cfg") };
    const volume = new DataVolume({ disk: new NodeDisk(), clock: new VirtualClock(), id: 1, source: "", ...paths });
    assert.equal((await volume.inspect()).kind, kind);
  });
}
