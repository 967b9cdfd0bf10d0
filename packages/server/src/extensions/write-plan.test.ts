import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader } from "@vivarium/core/jute";
import { ErrorCode, errorName, OpCode } from "@vivarium/core/protocol";
import { multi, removeRecursive } from "@vivarium/test-support";
import { NONE } from "../tree/index.ts";
import { planWrite } from "./write-plan.ts";

const { check, delete: remove } = OpCode;

for (const [types, expected] of [
  [[remove, remove, check, remove], "OK"],
  [[], "SESSIONMOVED"],
  [[remove, remove], "SESSIONMOVED"],
  [[check, check, check], "SESSIONMOVED"],
] as const) {
  test(`a recursive delete and a delete give ${expected} for a transaction of the types [${types}]`, () => {
    const { type, record } = multi(removeRecursive("/a"), { type: remove, path: "/b", version: -1 });
    const resultWith = (type: number) => ({ type, err: ErrorCode.OK, node: NONE });
    const plan = planWrite(type, "keeper", new Reader(record));
    assert.ok(plan !== null);
    assert.equal(errorName(plan.resultOf({ ...resultWith(type), results: types.map(resultWith) }).err), expected);
  });
}
