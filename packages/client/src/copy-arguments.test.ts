import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { copyOptions, copyValue } from "./copy-arguments.ts";

const cycle: Record<string, unknown> = {};
cycle["self"] = cycle;

const VALUES: Record<string, object> = {
  "a buffer": Buffer.from("a"),
  "an array": [1, [2]],
  "a date": new Date(1),
  "a map": new Map([["a", { b: 1 }]]),
  "a set": new Set([1]),
  "an object without a prototype": Object.create(null),
  "an object of another realm": runInNewContext("({ a: 1 })"),
  "a cycle": cycle,
};

for (const [name, value] of Object.entries(VALUES)) {
  test(`copyValue copies ${name}`, () => {
    const copy = copyValue({ value }).value;
    assert.notEqual(copy, value);
    assert.deepEqual(copy, value);
  });
}

test("copyValue shares an instance of another class", () => {
  const { signal } = new AbortController();
  assert.equal(copyValue({ signal }).signal, signal);
});

test("copyOptions keeps inherited options", () => {
  assert.deepEqual(copyOptions(Object.create({ timeoutMs: 1 })), { timeoutMs: 1 });
});
