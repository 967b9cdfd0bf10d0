import assert from "node:assert/strict";
import { test } from "node:test";
import { parentOf, parentPath } from "./path.ts";

for (const [path, parent, parentInTree] of [
  ["/a/b/c", "/a/b", "/a/b"],
  ["/a/", "/a", "/a"],
  ["/a", "/", ""],
  ["/", "/", ""],
] as const) {
  test(`the parent of ${path} is ${parent}`, () => {
    assert.deepEqual([parentOf(path), parentPath(path)], [parent, parentInTree]);
  });
}
