import assert from "node:assert/strict";
import { test } from "node:test";
import { broken, InvariantError, invariant, isFault } from "./invariant.ts";

test("what does not hold is said in a sentence, in an error of its own class", () => {
  invariant(true, "one is one");
  assert.throws(() => invariant(false, "one is two"), new InvariantError("one is two"));
  assert.throws(() => broken("nobody comes here"), { name: "InvariantError", message: /nobody comes here/ });
});

test("a fault is told from what was to be expected", () => {
  for (const error of [new InvariantError("one is two"), new TypeError("x of undefined")]) assert.ok(isFault(error));
  for (const error of [new Error("ECONNRESET"), "nothing", undefined]) assert.ok(!isFault(error));
});
