import assert from "node:assert/strict";
import { test } from "node:test";
import { ItemList, MAX_PUBLISHED_ITEMS } from "./assignment.ts";

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => `item-${from + at}`);

/** Returns what each member assigns to itself. */
function sharesOf(itemsByMember: Record<string, string[]>, others: Record<string, string> = {}): string[][] {
  const lists = Object.entries(itemsByMember).map(([name, items]) => [name, new ItemList(items)] as const);
  const published = new Map([...lists.map(([name, { data }]) => [name, data] as const), ...Object.entries(others)]);
  return lists.map(([name, list]) => list.assignedTo(name, published));
}

const withEqualLists = (members: string, items: string[]) =>
  sharesOf(Object.fromEntries([...members].map((name, at) => [name, at % 2 ? items : items.toReversed()])));

for (const count of [0, 100, MAX_PUBLISHED_ITEMS + 1]) {
  test(`equal lists of ${count} items are assigned completely and evenly`, () => {
    const items = range(0, count);
    for (const members of ["a", "ab", "abc", "4213567"]) {
      const shares = withEqualLists(members, items);
      assert.deepEqual(shares.flat().sort(), items.toSorted());
      assert.ok(shares.every(({ length }) => length <= Math.ceil(count / members.length)));
    }
  });
}

const movedItems = (before: string[][], after: string[][]) =>
  before.flatMap((share, at) => share.filter((item) => !after[at]?.includes(item))).length;

test("a new member or a new item moves few items", () => {
  const items = range(0, 100);
  const before = withEqualLists("abcd", items);
  const forMember = movedItems(before, withEqualLists("abcde", items));
  assert.ok(forMember <= 40, `${forMember} of 100 items moved; the minimum is 20`);
  const forItem = movedItems(before, sharesOf({ a: items, b: items, c: items, d: range(0, 101) }));
  assert.ok(forItem <= 10, `${forItem} of 100 items moved; the minimum is 0`);
});

for (const [difference, lists, mostItems] of [
  ["one has a new item", { a: range(0, 30), b: range(0, 30), c: range(0, 31) }, 11],
  ["one has dropped an item", { a: range(0, 30), b: range(0, 30), c: range(1, 30) }, 10],
  ["one has ten new items", { a: range(0, 20), b: range(0, 20), c: range(0, 30) }, 10],
  ["one lists nothing", { a: range(0, 30), b: range(0, 30), c: [] }, 15],
  ["they have no item in common", { a: range(0, 30), b: range(30, 31), c: range(31, 33) }, 30],
] as const) {
  test(`each item is assigned to one member that lists it, if ${difference}`, () => {
    const shares = sharesOf(lists as Record<string, string[]>);
    assert.deepEqual(shares.flat().sort(), [...new Set(Object.values(lists).flat())].sort());
    assert.equal(Math.max(...shares.map(({ length }) => length)), mostItems);
  });
}

test("members whose lists are too long to publish share an item only with those that have the same list", () => {
  const [short, long, longer] = [0, 1, 2].map((more) => range(0, MAX_PUBLISHED_ITEMS + more)) as [[], [], []];
  const [a, b = [], c = [], d] = sharesOf({ a: short, b: long, c: long, d: longer });
  assert.deepEqual([a, [...b, ...c].sort(), d], [short, long.toSorted(), longer]);
  assert.ok(new ItemList(long).data.length < 100);
});

test("a node that has no list gets no items", () => {
  const others = { empty: "", foreign: "10.0.0.7", oversized: `items ${"x".repeat(1e6)}` };
  const shares = sharesOf({ a: range(0, 10), b: range(0, 10) }, others);
  assert.deepEqual([shares[0]?.length, shares[1]?.length], [5, 5]);
});
