import assert from "node:assert/strict";
import { test } from "node:test";
import { InvariantError, invariant, isProgrammingError, unreachable } from "./invariant.ts";

test("a violated invariant throws an InvariantError with its description", () => {
  invariant(true, "one is one");
  assert.throws(() => invariant(false, "one is two"), new InvariantError("one is two"));
  assert.throws(() => unreachable("unreachable code"), { name: "InvariantError", message: /unreachable code/ });
});

test("isProgrammingError distinguishes bugs from expected errors", () => {
  for (const error of [new InvariantError("one is two"), new TypeError("x of undefined")])
    assert.ok(isProgrammingError(error));
  for (const error of [new Error("ECONNRESET"), "nothing", undefined]) assert.ok(!isProgrammingError(error));
});
