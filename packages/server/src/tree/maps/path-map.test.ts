import assert from "node:assert/strict";
import { test } from "node:test";
import { PathMap } from "./path-map.ts";
import { HASHED_LENGTH, hashOfText, mixHash } from "./text-hash.ts";

test("behaves like a Map at any size, including deletion during iteration", () => {
  const map = new PathMap<number>();
  const model = new Map<string, number>();
  const pathOf = (i: number) => `/services/${i % 7}/member-${i}`.padStart(i % 400 < 2 ? 20_000 : 0, "/long");
  const compare = () => {
    assert.equal(map.size, model.size);
    assert.deepEqual(new Map(map), model);
    assert.deepEqual(new Set(map.keys()), new Set(model.keys()));
  };
  for (let i = 0; i < 40_000; i++) {
    map.set(pathOf(i), i);
    model.set(pathOf(i), i);
    if (i % 3 === 0) {
      const gone = pathOf((i * 31) % 40_000);
      assert.equal(map.delete(gone), model.delete(gone));
      assert.equal(map.get(gone), undefined);
    }
    if (i % 10_000 === 0) compare();
  }
  compare();
  for (const [path, value] of map) {
    assert.equal(model.get(path), value);
    assert.equal(map.delete(path), true);
  }
  assert.deepEqual([map.size, ...map], [0]);
});

test("a long key is never passed to a Map, where V8 would compare it with all others of its length", (t) => {
  const path = "/".padEnd(HASHED_LENGTH + 1, "a");
  const spies = (["get", "set", "delete"] as const).map((name) => t.mock.method(Map.prototype, name));
  const map = new PathMap<number>();
  map.set(path, 1);
  map.set(path, 2);
  map.replaceKey(path);
  const results = [map.size, map.get(path), map.delete(path), map.get(path)];
  const keys = spies.flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0]));
  t.mock.restoreAll();
  assert.deepEqual(results, [1, 2, true, undefined]);
  assert.ok(keys.length > 0 && !keys.includes(path));
});

test("keeps two long keys apart that have the same custom hash", () => {
  const prefix = "/".padEnd(HASHED_LENGTH, "a");
  const prefixHash = hashOfText(0, prefix);
  // Two states that differ only in their low bits merge if the next characters differ in the same bits.
  const stateOf = (code: number) => mixHash(prefixHash, code);
  const groups = Map.groupBy(Array(0x8000).keys(), (code) => stateOf(code) >>> 16);
  const codes = groups.values().find(({ length }) => length > 1) ?? [];
  const [first, second] = codes.map((code) => prefix + String.fromCharCode(code, stateOf(code))) as [string, string];
  assert.equal(hashOfText(0, first), hashOfText(0, second));

  const map = new PathMap<number>();
  map.set(first, 1);
  assert.deepEqual([map.get(second), map.delete(second)], [undefined, false]);
  map.set(second, 2);
  assert.deepEqual([map.size, map.get(first), map.get(second)], [2, 1, 2]);
  map.delete(first);
  assert.deepEqual([...map], [[second, 2]]);
});
