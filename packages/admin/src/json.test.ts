import assert from "node:assert/strict";
import { test } from "node:test";
import { Entries, json } from "./json.ts";

const text = (value: unknown) => [...json(value)].join("");

test("plain JSON values round-trip", () => {
  for (const value of [null, 1.5, true, 'a"\n\u0000é', [], {}, [1, [2, { a: null }]], { a: { b: [] }, "": "" }]) {
    assert.deepEqual(JSON.parse(text(value)), value);
  }
});

test("bigints, Maps and iterables are serialized, with Apache ZooKeeper's whitespace", () => {
  const connections = [{ session_id: 2n ** 63n - 1n, last: 1 }, new Entries([["a", 1]])];
  const value = {
    connections,
    by: new Map([[7n, new Set(["/a", "/b"])]]),
    none: new Set(),
    empty: new Map(),
    x: undefined,
  };
  assert.equal(
    text(value),
    `{
  "connections" : [ {
    "session_id" : 9223372036854775807,
    "last" : 1
  }, {
    "a" : 1
  } ],
  "by" : {
    "7" : [ "/a", "/b" ]
  },
  "none" : [ ],
  "empty" : { },
  "x" : null
}`,
  );
});
