import assert from "node:assert/strict";
import { test } from "node:test";
import { SnapshotNode, ZERO_STAT } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { NodeLoader } from "../snapshot/node-loader.ts";
import { NodeFixture } from "../testing/node-fixture.ts";
import { MAX_UNINDEXED_CHILDREN, MAX_UNORDERED_INSERTS } from "./child-index.ts";
import { NONE, type NodeId } from "./node-store.ts";
import { BLOCK_CHILDREN } from "./sorted-children.ts";

interface Child {
  readonly id: NodeId;
  readonly czxid: number;
  readonly name: string;
}

const byKey = (a: Omit<Child, "id">, b: Omit<Child, "id">): number =>
  a.czxid - b.czxid || (a.name < b.name ? -1 : Number(a.name > b.name));

function keyOf(czxid: number, name: string) {
  const bytes = Buffer.from(name);
  return { czxid, bytes, start: 0, end: bytes.length };
}

function listAfter({ nodes }: NodeFixture, parent: NodeId, czxid: number, name: string): NodeId[] {
  const ids: NodeId[] = [];
  const iterator = nodes.sortedChildren(parent).after(keyOf(czxid, name));
  for (; iterator.child !== NONE; iterator.advance()) ids.push(iterator.child);
  return ids;
}

const CZXIDS: Record<string, (nth: number, random: SeededRandom) => number> = {
  "single creates": (nth) => 2 ** 33 + nth,
  "multis of 700 creates": (nth) => 1 + Math.floor(nth / 700),
  "a snapshot in hash order": (_, random) => 1 + random.int(3000),
};

for (const [source, czxidOf] of Object.entries(CZXIDS)) {
  test(`children from ${source} stay sorted while the parent grows and shrinks (seed 1)`, () => {
    const random = new SeededRandom(1);
    const fixture = new NodeFixture({ indexesChildren: true });
    const parent = fixture.add("/p");
    const children: Child[] = [];
    let created = 0;
    const add = () => {
      const name = `${["a", "é", "€", "aa"][random.int(4)]}${random.int(1000)}-${created}`;
      const czxid = czxidOf(created++, random);
      children.push({ id: fixture.add(`/p/${name}`, "data", { zxid: czxid }), czxid, name });
    };
    const remove = () => {
      const [child] = children.splice(random.int(3) === 0 ? 0 : random.int(children.length), 1);
      fixture.remove((child as Child).id);
    };
    for (const size of [100, 600, 3000, 1200, 300, 2000, 260, 200, 600, 0]) {
      while (children.length !== size) {
        const isForwards = children.length === 0 || random.int(5) > 0;
        (children.length === 0 || children.length < size === isForwards ? add : remove)();
      }
      children.sort(byKey);
      const ids = children.map(({ id }) => id);
      assert.deepEqual(listAfter(fixture, parent, -1, ""), ids);
      assert.equal(fixture.nodes.sortedChildren(parent).last, ids.at(-1) ?? NONE);
      for (const [nth, { czxid, name }] of children.entries()) {
        const sorted = size > MAX_UNINDEXED_CHILDREN || nth % 50 === 0 ? fixture.nodes.sortedChildren(parent) : null;
        if (sorted === null) continue;
        assert.equal(sorted.after(keyOf(czxid, name)).child, ids[nth + 1] ?? NONE);
        // The key of a child that does not exist.
        assert.equal(sorted.after(keyOf(czxid, `${name}\u0001`)).child, ids[nth + 1] ?? NONE);
      }
      const { bytes } = fixture.parts.childIndex;
      if (size > MAX_UNINDEXED_CHILDREN) assert.ok(bytes >= 4 * size && bytes <= 16 * size + 4 * BLOCK_CHILDREN);
      if (size <= MAX_UNINDEXED_CHILDREN / 2) assert.equal(bytes, 0);
    }
  });
}

const LOADED_CZXIDS: typeof CZXIDS = {
  "single creates": (nth) => 2 ** 33 + nth,
  "multis in hash order": (_, random) => 1 + random.int(100),
  "several epochs in hash order": (_, random) => random.int(3000) * 2 ** 32 + random.int(2 ** 32),
  "one late child out of order": (nth) => (nth === MAX_UNORDERED_INSERTS + 5 ? 5 : 10 + nth),
};

for (const [source, czxidOf] of Object.entries(LOADED_CZXIDS)) {
  test(`children from ${source} are sorted after loading, and after later changes (seed 1)`, () => {
    const random = new SeededRandom(1);
    const fixture = new NodeFixture({ indexesChildren: true });
    const { childIndex } = fixture.parts;
    const parent = fixture.add("/p");
    const loader = new NodeLoader(fixture.parts);
    const children = Array.from({ length: MAX_UNORDERED_INSERTS + 600 }, (_, nth): Child => {
      const [name, czxid] = [`n${nth}`, czxidOf(nth, random)];
      const id = loader.load(SnapshotNode.of(Buffer.from(`/p/${name}`), null, -1, { ...ZERO_STAT, czxid }));
      return { id, czxid, name };
    });
    loader.flush();
    childIndex.finishLoading();
    assert.ok(childIndex.bytes >= 4 * children.length, "the parent has an index");
    children.push({ id: fixture.add("/p/late", "", { zxid: 700 }), czxid: 700, name: "late" });
    const ids = children.sort(byKey).map(({ id }) => id);
    assert.deepEqual(listAfter(fixture, parent, -1, ""), ids);
    for (const id of ids) fixture.remove(id);
    assert.equal(childIndex.bytes, 0);
  });
}

for (const [title, indexesChildren, count, nameLength, isIndexed] of [
  ["a parent at the limit has no index", true, MAX_UNINDEXED_CHILDREN, 5, false],
  ["a parent above the limit has an index", true, MAX_UNINDEXED_CHILDREN + 1, 5, true],
  ["a parent with a few very long names has an index", true, 3, 30_000, true],
  ["no parent has an index if indexing is off", false, 2 * MAX_UNINDEXED_CHILDREN, 5, false],
] as const) {
  test(title, () => {
    const fixture = new NodeFixture({ indexesChildren });
    const parent = fixture.add("/p");
    const names = Array.from({ length: count }, (_, nth) => String(count - nth).padStart(nameLength, "0"));
    const ids = names.map((name) => fixture.add(`/p/${name}`));
    assert.equal(fixture.parts.childIndex.bytes > 0, isIndexed);
    assert.deepEqual(listAfter(fixture, parent, -1, ""), [...ids].reverse());
    for (const id of ids) fixture.remove(id);
    assert.equal(fixture.parts.childIndex.bytes, 0);
  });
}
