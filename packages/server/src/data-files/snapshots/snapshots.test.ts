import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { NodeDisk } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { apacheSampleDirectory, copyOf } from "../testing/samples.ts";
import { PastTree } from "../tree-at.ts";
import { compareSnapshots, type Difference } from "./compare.ts";
import { type NodeEntry, readEntries } from "./read-nodes.ts";
import { summarize } from "./summary.ts";

const disk = new NodeDisk();
const early = join(apacheSampleDirectory("rolled"), "snapshot.f");
const late = join(apacheSampleDirectory("rolled"), "snapshot.1f");

async function nodesOf(path: string): Promise<Map<string, NodeEntry>> {
  const nodes = new Map<string, NodeEntry>();
  for await (const batch of readEntries(disk, path, "/")) for (const node of batch) nodes.set(node.path, node);
  return nodes;
}

async function differences(left: string, right: string, keptBytes?: number): Promise<Difference[]> {
  const all: Difference[] = [];
  const options = { disk, left, right, withStat: true, ...(keptBytes === undefined ? {} : { keptBytes }) };
  for await (const batch of compareSnapshots(options)) all.push(...batch);
  return all.sort((a, b) => (a.path < b.path ? -1 : 1));
}

for (const keptBytes of [undefined, 0]) {
  test(`comparing two snapshots reports exactly the nodes that differ${keptBytes === 0 ? ", even with a tiny memory limit" : ""}`, async () => {
    for (const [left, right] of [
      [early, late],
      [late, early],
      [late, late],
    ] as const) {
      const [before, after] = [await nodesOf(left), await nodesOf(right)];
      const text = (node: NodeEntry | undefined) =>
        JSON.stringify(node, (_, value) => (typeof value === "bigint" ? String(value) : value));
      const expected = [...new Set([...before.keys(), ...after.keys()])].filter(
        (path) => text(before.get(path)) !== text(after.get(path)),
      );
      const actual = await differences(left, right, keptBytes);
      assert.deepEqual(
        actual.map(({ path }) => path),
        expected.sort(),
      );
      for (const { path, left: leftNode, right: rightNode } of actual) {
        assert.deepEqual([leftNode ?? undefined, rightNode ?? undefined], [before.get(path), after.get(path)]);
      }
      assert.equal(left === right, actual.length === 0);
    }
  });
}

test("compression does not affect the nodes read, and a corrupted byte is detected", async () => {
  const [gz, plain] = [
    join(apacheSampleDirectory("snapshot-gz"), "snapshot.2d.gz"),
    join(apacheSampleDirectory("snapshot-none"), "snapshot.2d"),
  ];
  const [gzipPaths, plainPaths] = await Promise.all(
    [gz, plain].map(async (file) => [...(await nodesOf(file)).keys()].sort()),
  );
  assert.deepEqual(gzipPaths, plainPaths);
  const corrupted = join(createTempDirectory(), "snapshot.2d");
  await writeFile(corrupted, (await readFile(plain)).fill("x", 1000, 1001));
  await assert.rejects(nodesOf(corrupted), /cannot be read as a snapshot/);
  await assert.rejects(nodesOf(join(apacheSampleDirectory("rolled"), "log.1")), /cannot be read as a snapshot/);
});

test("nodes, bytes and children are summed for each subtree", async () => {
  const nodes = [...(await nodesOf(late)).values()];
  const { subtrees } = await summarize({ disk, path: late, depth: 2 });
  for (const { path, nodes: count, dataBytes, children } of subtrees) {
    const prefix = path === "/" ? "/" : `${path}/`;
    const below = nodes.filter((node) => node.path === path || node.path.startsWith(prefix));
    assert.equal(count, below.length, path);
    assert.equal(
      dataBytes,
      below.reduce((sum, { data }) => sum + (data?.length ?? 0), 0),
    );
    const isChild = ({ path: nodePath }: NodeEntry) =>
      nodePath !== path && !nodePath.slice(prefix.length).includes("/");
    assert.equal(children, below.filter(isChild).length, path);
  }
  assert.ok(subtrees.some(({ path }) => path === "/all/container"));
});

test("a past tree is the same regardless of the snapshot it is built from", async () => {
  const folder = await copyOf("rolled");
  const files = { disk, snapshots: folder, logs: folder };
  const last = 0x27;
  const all = new Map<number, Map<string, NodeEntry>>();
  for (let zxid = 1; zxid <= last; zxid++) all.set(zxid, (await PastTree.load(files, zxid)).subtree("/"));
  for (const newer of ["snapshot.f", "snapshot.1f"]) await rm(join(folder, newer));
  const pastTree = await PastTree.load(files, 1);
  for (let zxid = 1; zxid <= last; zxid++) {
    await pastTree.advanceTo(zxid);
    assert.deepEqual(pastTree.subtree("/"), all.get(zxid), `at ${zxid.toString(16)}`);
  }
  await assert.rejects(pastTree.advanceTo(last + 1), /the log ends with 0x27, before 0x28/);
  await rm(join(folder, "snapshot.0"));
  await assert.rejects(PastTree.load(files, 1), /no snapshot is old enough/);
});
