import assert from "node:assert/strict";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { NodeDisk } from "@vivarium/core/runtime";
import { writeRefusal } from "@vivarium/server/internal/storage";
import { createTempDirectory } from "@vivarium/test-support";
import { cliCommand } from "../../testing/cli-command.ts";
import { FakeTerminal } from "../../testing/fake-terminal.ts";

const upgradeCheckCommand = cliCommand("upgrade-check");

const sample = new URL("../../../../server/src/storage/testdata/apache-3.9.5/rolled", import.meta.url);

const injections: readonly [
  about: string,
  inject: (directory: string) => Promise<void>,
  code: number,
  expected: RegExp,
][] = [
  ["intact data and its required settings", async () => {}, 0, /"canUpgrade":true,"znodes":30,.*extendedTypesEnabled/],
  ["a missing last log", (directory) => rm(join(directory, "log.21")), 0, /"zxid":"0x20"/],
  ["a missing log that no snapshot needs", (directory) => rm(join(directory, "log.1")), 0, /"zxid":"0x27"/],
  ["a gap in the log", (directory) => rm(join(directory, "log.11")), 1, /"canUpgrade":false.* are missing/],
  ["an unfinished repair", (directory) => writeFile(join(directory, "repair"), ""), 1, /"canUpgrade":false.*repair/],
  [
    "a damaged alarm file",
    (directory) => writeFile(join(directory, "digestAlarm"), "state="),
    1,
    /"canUpgrade":false.*"quarantined"/,
  ],
  [
    "a refusal by the cluster",
    async (directory) => {
      for (const name of ["currentEpoch", "acceptedEpoch"]) await writeFile(join(directory, name), "0");
      await writeRefusal(new NodeDisk(), directory, { reason: "has another history", lastZxid: 0x27, currentEpoch: 0 });
    },
    1,
    /"canUpgrade":false.*has another history/,
  ],
  [
    "a damaged log",
    async (directory) => {
      const bytes = await readFile(join(directory, "log.21"));
      bytes[600] = (bytes[600] as number) ^ 1;
      await writeFile(join(directory, "log.21"), bytes);
    },
    1,
    /"canUpgrade":false.*log\.21.*is corrupt/,
  ],
];

for (const [title, inject, code, expected] of injections) {
  test(`upgrade-check handles ${title}`, async () => {
    const folder = createTempDirectory();
    await cp(sample, folder, { recursive: true });
    await inject(join(folder, "version-2"));
    const terminal = new FakeTerminal();
    assert.equal(await upgradeCheckCommand({ args: [folder, "--json"], terminal }), code, terminal.errors);
    assert.match(terminal.printed, expected);
  });
}
