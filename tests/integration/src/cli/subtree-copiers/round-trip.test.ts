// Every subtree copier and file format, over awkward trees: the copy equals the source and nothing else changes, or the
// tool fails and says what it had done.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { type ACL, acl, CreateMode, OPEN_ACL_UNSAFE, RequestError, type ZooKeeper } from "@vivarium/client";
import type { NodeEntry } from "@vivarium/server/internal/data-files";
import * as fc from "fast-check";
import * as consoleFiles from "../../../../../packages/console/src/node/export-format.ts";
import { copySubtree, readSubtree, writeAll } from "../../../../../packages/console/src/node/subtree.ts";
import { consoleCopy, consoleTask, type Fixture, withFixture } from "./copier-fixture.ts";
import { shell, vivarium } from "./run-copier.ts";

interface Tree {
  readonly data: Uint8Array | null;
  readonly acl: ACL[];
  readonly type: { readonly mode?: CreateMode; readonly ttlMs?: number };
  readonly deletedChildren: number;
  readonly children: readonly (readonly [name: string, tree: Tree])[];
}

const LOCAL_ONLY = [acl("ip", "127.0.0.1", "cdrwa")];
const lines = fc.constantFrom(
  "",
  " ",
  "  a",
  "\t",
  "\r",
  "# b: c",
  "---",
  "null",
  "1.10",
  "\ufeff世",
  "\x1b[1m".repeat(12),
);
const nodeFields = {
  data: fc.oneof(
    fc.constantFrom(null, new Uint8Array()),
    fc.uint8Array(),
    fc.array(lines, { maxLength: 5 }).map((all) => Buffer.from(all.join("\n"))),
  ),
  acl: fc.constantFrom(
    OPEN_ACL_UNSAFE,
    LOCAL_ONLY,
    [...LOCAL_ONLY, acl("digest", "a,b:hash", "r"), acl("ip", "10.0.0.0/8", "")],
    [...LOCAL_ONLY, acl("digest", "a b:r,hash", "rw")],
    [acl("world", "anyone", "rda")],
  ),
  type: fc.constantFrom<Tree["type"]>(
    {},
    { mode: CreateMode.CONTAINER },
    { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: 86_400_000 },
  ),
  deletedChildren: fc.nat(2),
};
const names = fc.constantFrom(
  "a",
  "a b",
  "a-",
  "-",
  "...",
  "%2F?#",
  `"'\\`,
  "x: y",
  "世",
  "__proto__",
  "zookeeper",
  "e-0000000007",
);

function trees(depth: number): fc.Arbitrary<Tree> {
  const children =
    depth === 0
      ? fc.constant([])
      : fc.uniqueArray(fc.tuple(names, trees(depth - 1)), { maxLength: 3, selector: ([name]) => name });
  return fc.record({ ...nodeFields, children });
}

const plain = (data: string, more: Partial<Tree> = {}): Tree => ({
  data: Buffer.from(data),
  acl: OPEN_ACL_UNSAFE,
  type: {},
  deletedChildren: 0,
  children: [],
  ...more,
});

async function create(zk: ZooKeeper, path: string, tree: Tree): Promise<void> {
  await zk.create(path, tree.data, tree.type);
  for (const [name, child] of tree.children) await create(zk, `${path}/${name}`, child);
  for (let i = 0; i < tree.deletedChildren; i++)
    await zk.multi().create(`${path}/gone`, null).delete(`${path}/gone`).commit();
  await zk.setACL(path, tree.acl);
}

const fileFor = ({ folder }: Fixture, from: string, format: string) =>
  join(folder, `${from.replaceAll("/", "_")}.${format}`);

async function importInConsole(file: string, to: string): Promise<void> {
  const { creates, updates } = consoleFiles.planImport(
    await consoleFiles.readExport(new File([await readFile(file)], file)),
    await readSubtree(to, consoleTask),
  );
  await writeAll([...creates, ...updates], consoleTask);
}

interface Copier {
  readonly moves?: boolean;
  copy(fixture: Fixture, from: string, to: string): Promise<unknown>;
}

const throughExport = (command: string, format: string): Copier => ({
  async copy(fixture, from, to) {
    const file = fileFor(fixture, from, format);
    await shell(fixture, "export", from, "-f", file);
    await (command === "console" ? importInConsole(file, to) : shell(fixture, command, file, "-u", to));
  },
});

const COPIERS: Record<string, Copier> = {
  cp: { copy: (fixture, from, to) => shell(fixture, "cp", "-R", from, to) },
  "mirror to a URL": {
    copy: (fixture, from, to) => shell(fixture, "mirror", from, `zk://${fixture.hosts}${to}`),
  },
  mv: { moves: true, copy: (fixture, from, to) => shell(fixture, "mv", from, to) },
  "import of JSON": throughExport("import", "json"),
  "apply of YAML": throughExport("apply", "yaml"),
  "cp through a tree file": {
    async copy(fixture, from, to) {
      const url = `json://${fileFor(fixture, from, "json").replaceAll("/", "!")}/part`;
      await shell(fixture, "cp", "-R", from, url);
      await shell(fixture, "cp", "-R", url, to);
    },
  },
  "console copy": { copy: (_, from, to) => copySubtree({ ...consoleCopy, from, to }, consoleTask) },
  "console move": {
    moves: true,
    copy: (_, from, to) => copySubtree({ ...consoleCopy, from, to, moves: true }, consoleTask),
  },
  "console import": throughExport("console", "json"),
  "console export": {
    async copy(fixture, from, to) {
      const file = fileFor(fixture, from, "json");
      await writeFile(file, (await consoleFiles.exportOf(await readSubtree(from, consoleTask))).chunks);
      await shell(fixture, "import", file, "-u", to);
    },
  },
};

/** What a copy must preserve. The stored cversion is the sequence counter. */
function contentOf(nodes: ReadonlyMap<string, NodeEntry>) {
  return Object.fromEntries(
    [...nodes].map(([path, { data, acl, kind, ttlMs, stat }]) => [
      path,
      {
        data: data && Buffer.from(data).toString("hex"),
        acl,
        sequence: stat.cversion,
        kind,
        ttlMs,
      },
    ]),
  );
}

const forAllTrees = (check: (fixture: Fixture, tree: Tree) => Promise<void>) =>
  fc.assert(
    fc.property(trees(2), (tree) => withFixture((fixture) => check(fixture, tree))),
    { numRuns: 10 },
  );

for (const [name, copier] of Object.entries(COPIERS)) {
  test(`${name}: the copy equals the source, and nothing else changes`, () =>
    forAllTrees(async (fixture, tree) => {
      await create(fixture.zk, "/from", tree);
      await create(fixture.zk, "/from2", plain("bystander"));
      const others = async () => [...(await fixture.stored("/"))].filter(([path]) => !/^(from|new|)(\/|$)/.test(path));
      const [source, before] = [await fixture.stored("/from"), await others()];
      await copier.copy(fixture, "/from", "/new/to");
      assert.deepEqual(contentOf(await fixture.stored("/new/to")), contentOf(source));
      assert.deepEqual(await fixture.stored("/from"), copier.moves ? new Map() : source);
      assert.deepEqual(new Map(await others()), new Map(before));
    }));
}

/** Each function records the state of the server, and returns a function that restores a subtree from it. */
const RESTORERS: Record<string, (fixture: Fixture, path: string) => Promise<() => Promise<void>>> = {
  async "restore --subtree"({ dataDir, folder, hosts }, path) {
    const backups = join(folder, "backups");
    await vivarium("backup", dataDir, "--to", backups);
    return () => vivarium("restore", backups, "--subtree", path, "--server", hosts, "--yes", "--another-ensemble");
  },
  async "log undo"({ zk, dataDir, hosts }, path) {
    const point = `0x${(await zk.setData("/", "")).mzxid.toString(16)}`;
    return () => vivarium("log", "undo", path, dataDir, "--to", point, "--server", hosts, "--yes", "--allow-partial");
  },
};

for (const [name, record] of Object.entries(RESTORERS)) {
  test(`${name}: a deleted subtree comes back with its parent, and later changes are reverted`, () =>
    forAllTrees(async (fixture, tree) => {
      const { zk } = fixture;
      await create(zk, "/top", plain("parent", { acl: LOCAL_ONLY, deletedChildren: 1, children: [["app", tree]] }));
      const before = await fixture.stored("/top");
      const restore = await record(fixture, "/top/app");
      for (const path of [...before.keys()].sort().reverse()) await zk.delete(`/top${path}`);
      await restore();
      assert.deepEqual(contentOf(await fixture.stored("/top")), contentOf(before));
      await zk.setACL("/top/app", LOCAL_ONLY);
      await zk.setData("/top/app", "");
      await restore();
      assert.deepEqual(contentOf(await fixture.stored("/top")), contentOf(before));
    }));
}

const UPLOADS: Record<string, (fixture: Fixture, file: string) => Promise<void>> = {
  "cp -o": (fixture, file) => shell(fixture, "cp", "-o", `file://${file}`, "/to"),
  apply: (fixture, file) => shell(fixture, "apply", file, "-u", "/to"),
  import: (fixture, file) => shell(fixture, "import", file, "-u", "/to", "-c", "overwrite"),
  "console import": (_, file) => importInConsole(file, "/to"),
};

for (const [name, upload] of Object.entries(UPLOADS)) {
  test(`${name}: a source without an ACL replaces only the data`, () =>
    forAllTrees(async (fixture, tree) => {
      await create(fixture.zk, "/to", { ...tree, acl: LOCAL_ONLY });
      const before = contentOf(await fixture.stored("/to"));
      const file = fileFor(fixture, "/to", "json");
      await writeFile(file, '{"/": "new"}');
      await upload(fixture, file);
      const data = (name === "cp -o" ? await readFile(file) : Buffer.from("new")).toString("hex");
      assert.deepEqual(contentOf(await fixture.stored("/to")), { ...before, "": { ...before[""], data } });
    }));
}

/** A disturbance that writes "fresh" resolves to the server's response. */
const DISTURBANCES: Record<string, (fixture: Fixture, top: string) => Promise<unknown>> = {
  "an interruption": async ({ interruption }) => interruption.abort(),
  "an update": ({ zk }, top) => zk.setData(`${top}/from/live`, "fresh"),
  "a new child": ({ zk }, top) => zk.create(`${top}/from/live/child`, "fresh"),
  "a recreation": ({ zk }, top) => zk.multi().delete(`${top}/from/live`).create(`${top}/from/live`, "fresh").commit(),
  "a write to the destination": ({ zk }, top) => zk.create(`${top}/to/other`, "fresh"),
};

/** Like `contentOf` without the node types, but faster than reading the server's files. */
async function liveContent(zk: ZooKeeper, root: string, key = ""): Promise<ReturnType<typeof contentOf>> {
  const path = `${root}${key}`;
  if (key === "" && (await zk.exists(path)) === null) return {};
  const [{ data, stat }, { acl }, { children }] = await Promise.all([
    zk.getData(path),
    zk.getACL(path),
    zk.getChildren(path),
  ]);
  const sequence = (stat.cversion + stat.numChildren) / 2;
  const below = await Promise.all(children.map((name) => liveContent(zk, root, `${key}/${name}`)));
  return Object.assign({ [key]: { data: data?.toString("hex") ?? null, acl, sequence } }, ...below);
}

/** Disturbs a copy before its nth request, and checks the result. Returns false if there were fewer requests. */
async function copyDisturbed(
  fixture: Fixture,
  copier: Copier,
  tree: Tree,
  disturbance: string,
  nth: number,
): Promise<boolean> {
  const top = `/run${nth}`;
  await create(fixture.zk, top, plain("", { children: [["from", tree]] }));
  const source = await liveContent(fixture.zk, `${top}/from`);
  let requests = 0;
  let mustSurvive = false;
  let requestsAfterWrite = 0;
  fixture.interruption = new AbortController();
  fixture.beforeRequest = async () => {
    if (mustSurvive) requestsAfterWrite++;
    if (requests++ !== nth) return;
    const result = await DISTURBANCES[disturbance]?.(fixture, top).catch((error) =>
      assert(error instanceof RequestError),
    );
    mustSurvive = result !== undefined;
  };
  const failure = await copier.copy(fixture, `${top}/from`, `${top}/to`).then(
    () => undefined,
    (error: Error) => error.message,
  );
  const from = await liveContent(fixture.zk, `${top}/from`);
  const to = await liveContent(fixture.zk, `${top}/to`);
  const where = `${disturbance} before request ${nth} of ${requests}: ${failure}`;
  if (failure === undefined && !mustSurvive) assert.deepEqual(to, source, where);
  if (failure === undefined && copier.moves) assert.deepEqual(from, {}, where);
  if (failure !== undefined && "" in to) assert.match(failure, /changes were applied|nodes were written/, where);
  const fresh = Buffer.from("fresh").toString("hex");
  for (const [path, { data }] of Object.entries(source)) {
    const kept = failure === undefined ? [to[path]] : [from[path], to[path]];
    assert(
      kept.some((node) => node?.data === data || node?.data === fresh),
      `${path} was lost after ${where}`,
    );
  }
  // As the help of mv says, a recreation between the last check and the delete cannot be detected.
  const isUndetectable = copier.moves && disturbance === "a recreation" && requestsAfterWrite < LAST_CHECK_REQUESTS;
  if (mustSurvive && !isUndetectable)
    assert(
      [from, to].flatMap(Object.values).some(({ data }) => data === fresh),
      `The write was lost: ${where}`,
    );
  return requests > nth;
}

/** After its last read of the child, a move sends one more read, the client's setup for writes, the multi and a close. */
const LAST_CHECK_REQUESTS = 4;

for (const [name, copier] of Object.entries(COPIERS)) {
  test(`${name}: an interruption or another client's write at any request loses nothing`, () =>
    fc.assert(
      fc.property(trees(0), async (root) => {
        const tree: Tree = { ...root, children: [["live", plain("stale")]] };
        for (const disturbance of Object.keys(DISTURBANCES)) {
          await withFixture(async (fixture) => {
            let nth = 0;
            while (await copyDisturbed(fixture, copier, tree, disturbance, nth)) nth++;
          });
        }
      }),
      // A move is one multi, unless it has to raise a counter.
      copier.moves
        ? { numRuns: 3, examples: [[plain("")], [plain("", { deletedChildren: 1 })]], endOnFailure: true }
        : { numRuns: 1, endOnFailure: true },
    ));
}
