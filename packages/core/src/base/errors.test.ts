import assert from "node:assert/strict";
import { test } from "node:test";
import { hasErrorName, UsageError } from "./errors.ts";

class SpecificError extends UsageError {}

for (const [title, thrown, matches] of [
  ["an error of the class", new UsageError("a"), true],
  ["an error of a subclass", new SpecificError("a"), true],
  ["an error of another class", new TypeError("a"), false],
  ["an object that is not an error", { name: "UsageError" }, false],
  ["null", null, false],
] as const) {
  test(`hasErrorName ${matches ? "accepts" : "rejects"} ${title}`, () => {
    assert.equal(hasErrorName<UsageError>(thrown, "UsageError"), matches);
  });
}

test("hasErrorName compiles only with a class and its own name", () => {
  // @ts-expect-error The name is not that of the class.
  assert.equal(hasErrorName<UsageError>(new UsageError("a"), "OtherError"), false);
  // @ts-expect-error The class is missing.
  assert.equal(hasErrorName(new UsageError("a"), "OtherError"), false);
});
