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
    const randomInt = (below: number): number => {
      state = (Math.imul(state, 1103515245) + 12345) >>> 0;
      return (state >>> 8) % below;
    };
    const table = new NodeTable<Buffer | null>(new ByteColumn());
    const model = new Map<string, { data: Buffer | null; stat: Stat }>();
    const parents = ["/r", ...Array.from(NAMES, (name) => `/r/${name}`)];
    for (let step = 1; step <= 1000; step++) {
      const parent = parents[randomInt(parents.length)] ?? "/r";
      const path = randomInt(20) === 0 ? parent : `${parent}/${NAMES[randomInt(NAMES.length)]}`;
      if (randomInt(100) === 0) table.shrinkToFit();
      if (randomInt(3) === 0) {
        assert.equal(table.delete(path), model.has(path), `seed ${seed}`);
        for (const modelPath of [...model.keys()])
          if (modelPath === path || modelPath.startsWith(`${path}/`)) model.delete(modelPath);
      } else if (path === "/r" || model.has(path.slice(0, path.lastIndexOf("/")))) {
        const data = randomInt(5) === 0 ? null : Buffer.alloc(randomInt(300), step);
        const stat = {
          czxid: step,
          mzxid: step + 1,
          ctime: 1e12 + step,
          mtime: 2e12,
          version: randomInt(9),
          ephemeralOwner: -1n,
        };
        table.set(path, data, stat as Stat);
        model.set(path, { data, stat: stat as Stat });
      }
    }
    assert.deepEqual([...table.paths()].sort(), [...model.keys()].sort());
    for (const [path, { data, stat }] of model) {
      assert.deepEqual(table.get(path), { path, data, ...stat }, `seed ${seed}`);
      const children = [...model.keys()].filter((modelPath) => modelPath.slice(0, modelPath.lastIndexOf("/")) === path);
      assert.deepEqual([...table.children(path)].sort(), children.sort(), `seed ${seed}`);
    }
  }
});
