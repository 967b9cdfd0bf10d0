// Every copier is interrupted at each of its requests, and then runs again. No temporary ACL may remain.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { acl, OPEN_ACL_UNSAFE, type ZooKeeper } from "@vivarium/client";
import { planImport, readExport } from "../../../../../packages/console/src/node/export-format.ts";
import { copySubtree, readSubtree, writeAll } from "../../../../../packages/console/src/node/subtree.ts";
import { consoleCopy, consoleTask, type Fixture, withFixture } from "./copier-fixture.ts";
import { interruptible, shell, vivarium } from "./run-copier.ts";

/** Forbids creates, so a copy needs a temporary ACL. DELETE lets the test remove the nodes. */
const NO_CREATE = [acl("world", "anyone", "rd")];
const KEYS = ["", "/a", "/a/b"];

async function createTree(zk: ZooKeeper, root: string): Promise<void> {
  for (const key of KEYS) await zk.create(`${root}${key}`, key, { acl: OPEN_ACL_UNSAFE });
  await zk.multi().create(`${root}/gone`, null).delete(`${root}/gone`).commit();
  for (const key of KEYS) await zk.setACL(`${root}${key}`, NO_CREATE);
}

async function deleteTree(zk: ZooKeeper, root: string): Promise<void> {
  for (const key of KEYS.toReversed())
    if ((await zk.exists(`${root}${key}`)) !== null) await zk.delete(`${root}${key}`);
}

const contentOf = (zk: ZooKeeper, root: string) =>
  Promise.all(
    KEYS.map(async (key) => {
      const { acl, stat } = await zk.getACL(`${root}${key}`);
      return { acl, sequence: (stat.cversion + stat.numChildren) / 2 };
    }),
  );

interface Sources {
  readonly file: string;
  readonly backups: string;
  /** The zxid at which /to had the nodes of /from. */
  readonly point: string;
}

/** Each function makes /to equal to /from. The restores name only its deepest node. */
const COPIERS: Record<string, (fixture: Fixture, sources: Sources) => Promise<unknown>> = {
  "restore --subtree": (fixture, { backups }) =>
    interruptible(fixture, "restore", backups, "--subtree", "/to/a/b", "--server", fixture.hosts, "--yes"),
  "log undo": (fixture, { point }) =>
    interruptible(
      fixture,
      "log",
      "undo",
      "/to/a/b",
      fixture.dataDir,
      "--to",
      point,
      "--server",
      fixture.hosts,
      "--yes",
    ),
  "cp -o": (fixture) => shell(fixture, "cp", "-R", "-o", "/from", "/to"),
  mirror: (fixture) => shell(fixture, "mirror", "/from", "/to"),
  apply: (fixture, { file }) => shell(fixture, "apply", file, "-u", "/to"),
  import: (fixture, { file }) => shell(fixture, "import", file, "-u", "/to"),
  "import --conflict skip": (fixture, { file }) => shell(fixture, "import", file, "-u", "/to", "-c", "skip"),
  "console import without overwriting": async (_, { file }) =>
    writeAll(
      planImport(await readExport(new File([await readFile(file)], file)), await readSubtree("/to", consoleTask))
        .creates,
      consoleTask,
    ),
  "console copy": () =>
    // This is the result if only the last response was lost.
    copySubtree({ ...consoleCopy, from: "/from", to: "/to" }, consoleTask).catch((error) =>
      assert.match(error.message, /exists/),
    ),
};

for (const [name, copy] of Object.entries(COPIERS)) {
  test(`${name}: after an interruption at any request, a second run leaves the ACLs and counters of the source`, () =>
    withFixture(async (fixture) => {
      const { zk, folder, dataDir } = fixture;
      for (const root of ["/from", "/to"]) await createTree(zk, root);
      const point = `0x${(await zk.setData("/", "")).mzxid.toString(16)}`;
      const sources = { file: join(folder, "tree.json"), backups: join(folder, "backups"), point };
      await shell(fixture, "export", "/from", "-f", sources.file);
      await vivarium("backup", dataDir, "--to", sources.backups);
      for (let nth = 0, wasInterrupted = true; wasInterrupted; nth++) {
        await deleteTree(zk, "/to");
        let requests = 0;
        fixture.beforeRequest = async () => {
          if (requests++ === nth) fixture.interruption.abort();
        };
        await copy(fixture, sources).catch((error) => assert(requests > nth, error));
        wasInterrupted = requests > nth;
        fixture.beforeRequest = async () => {};
        fixture.interruption = new AbortController();
        await copy(fixture, sources);
        assert.deepEqual(await contentOf(zk, "/to"), await contentOf(zk, "/from"), `interrupted at request ${nth}`);
      }
    }));
}
