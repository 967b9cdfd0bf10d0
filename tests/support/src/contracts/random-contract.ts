import assert from "node:assert/strict";
import { test } from "node:test";
import type { Random } from "@vivarium/core/runtime";

/** Contract tests for Random implementations. */
export function randomContract(name: string, create: () => Random): void {
  test(`${name}: int covers the full range below its limit`, () => {
    const random = create();
    const seen = new Set<number>();
    for (let i = 0; i < 2000; i++) seen.add(random.int(7));
    assert.deepEqual(
      [...seen].sort((a, b) => a - b),
      [0, 1, 2, 3, 4, 5, 6],
    );
    assert.equal(random.int(1), 0);
    assert.throws(() => random.int(0), RangeError);
    let high = 0;
    for (let i = 0; i < 200; i++) high = Math.max(high, random.int(0x1_0000_0000));
    assert.ok(high > 0x8000_0000 && high < 0x1_0000_0000);
  });

  test(`${name}: bytes returns the requested number of varied bytes`, () => {
    const random = create();
    assert.equal(random.bytes(0).length, 0);
    const bytes = random.bytes(1000);
    assert.equal(bytes.length, 1000);
    assert.ok(new Set(bytes).size > 200);
    assert.notDeepEqual(bytes, random.bytes(1000));
  });
}
