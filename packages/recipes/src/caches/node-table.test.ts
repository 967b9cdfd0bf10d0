/** Compares the table with a plain Map while nodes are randomly created, changed and deleted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Stat } from "@vivarium/client";
import { ByteColumn } from "./columns.ts";
import { NodeTable } from "./node-table.ts";

const NAMES = "abcdefgh";

test("nodes keep their data, metadata and children when rows are reused", () => {
  for (let seed = 1; seed <= 50; seed++) {
    let state = seed;
    const int = (below: number): number => {
      state = (Math.imul(state, 1103515245) + 12345) >>> 0;
      return (state >>> 8) % below;
    };
    const table = new NodeTable<Buffer | null>(new ByteColumn());
    const model = new Map<string, { data: Buffer | null; stat: Stat }>();
    const parents = ["/r", ...Array.from(NAMES, (name) => `/r/${name}`)];
    for (let step = 1; step <= 1000; step++) {
      const parent = parents[int(parents.length)] ?? "/r";
      const path = int(20) === 0 ? parent : `${parent}/${NAMES[int(NAMES.length)]}`;
      if (int(100) === 0) table.shrinkToFit();
      if (int(3) === 0) {
        assert.equal(table.delete(path), model.has(path), `seed ${seed}`);
        for (const each of [...model.keys()]) if (each === path || each.startsWith(`${path}/`)) model.delete(each);
      } else if (path === "/r" || model.has(path.slice(0, path.lastIndexOf("/")))) {
        const data = int(5) === 0 ? null : Buffer.alloc(int(300), step);
        const stat = {
          czxid: step,
          mzxid: step + 1,
          ctime: 1e12 + step,
          mtime: 2e12,
          version: int(9),
          ephemeralOwner: -1n,
        };
        table.set(path, data, stat as Stat);
        model.set(path, { data, stat: stat as Stat });
      }
    }
    assert.deepEqual([...table.paths()].sort(), [...model.keys()].sort());
    for (const [path, { data, stat }] of model) {
      assert.deepEqual(table.get(path), { path, data, ...stat }, `seed ${seed}`);
      const children = [...model.keys()].filter((each) => each.slice(0, each.lastIndexOf("/")) === path);
      assert.deepEqual([...table.children(path)].sort(), children.sort(), `seed ${seed}`);
    }
  }
});
