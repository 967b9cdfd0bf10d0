import assert from "node:assert/strict";
import { test } from "node:test";
import { WatchIndex, WatchMode } from "../watches/watch-index.ts";
import { SubtreeMap } from "./subtree-map.ts";
import { hashOfText } from "./text-hash.ts";

test("a node is in its own subtree and those of its ancestors, deepest first", () => {
  const map = new SubtreeMap<true>(7);
  for (const top of ["", "/", "/a", "/a/", "/ab", "/a/b", "/a/b/c", "/gone"]) map.set(top, true);
  map.delete("/gone");
  const cases = { "/": ["/"], "/a/b": ["/a/b", "/a", "/"], "/abc": ["/"], "/ab/c": ["/ab", "/"], "/gone/x": ["/"] };
  for (const [path, tops] of Object.entries(cases))
    assert.deepEqual(
      map.candidates(path).map(({ top }) => top),
      tops,
    );
});

test("watches on two paths with the same hash stay separate", () => {
  const [firstPath, other] = collision();
  const index = new WatchIndex(0);
  const [first, second] = [
    { id: 1, process() {} },
    { id: 2, process() {} },
  ];
  index.add(firstPath, first, WatchMode.RECURSIVE);
  index.add(other, second, WatchMode.RECURSIVE);
  assert.deepEqual([index.take(`${firstPath}/x`), index.take(`${other}/x`)], [[first], [second]]);
  index.remove(firstPath, first, WatchMode.ANY);
  assert.deepEqual([index.take(`${firstPath}/x`), index.take(`${other}/x`)], [[], [second]]);
});

/** Finds two paths with the same hash. By the birthday paradox this takes about 100,000 attempts. */
function collision(): [string, string] {
  const seen = new Map<number, string>();
  for (let i = 0; ; i++) {
    const path = `/${1e9 + i * 997}`;
    const other = seen.get(hashOfText(0, path));
    if (other !== undefined) return [path, other];
    seen.set(hashOfText(0, path), path);
  }
}
