import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "@vivarium/core/runtime";
import { RecordIndex } from "./record-index.ts";

interface Entry {
  readonly path: string;
  readonly pathHash: number;
  nextInBucket: Entry | undefined;
}

const cases = [
  { name: "few paths", pathCount: 20, hashMask: -1 },
  { name: "enough paths to grow and release the table", pathCount: 20_000, hashMask: -1 },
  { name: "paths with equal hashes", pathCount: 300, hashMask: 0x6000_0001 },
];

for (const { name, pathCount, hashMask } of cases) {
  test(`a record index agrees with a Map: ${name}`, () => {
    const random = new SeededRandom(1);
    const index = new RecordIndex<Entry>(7);
    const expected = new Map<string, Entry>();
    for (let round = 0; round < 2; round++) {
      for (let step = 0; step < 3 * pathCount; step++) {
        const path = `/node-${random.int(pathCount)}`;
        const entry = { path, pathHash: index.hashOf(path) & hashMask, nextInBucket: undefined };
        const existing = expected.get(path);
        assert.equal(index.get(path, entry.pathHash), existing);
        assert.equal(index.delete(entry), false, "another record with the same path is not deleted");
        if (existing === undefined) {
          index.add(entry);
          expected.set(path, entry);
        } else {
          assert.equal(index.delete(existing), true);
          expected.delete(path);
        }
        assert.equal(index.size, expected.size);
      }
      for (const entry of expected.values()) assert.equal(index.delete(entry), true);
      expected.clear();
      assert.equal(index.size, 0);
    }
  });
}
