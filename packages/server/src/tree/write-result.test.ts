import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, Writer } from "@vivarium/core/jute";
import { CreateMode, ErrorCode, MultiResponse, type MultiResult, OpCode } from "@vivarium/core/protocol";
import { NONE } from "./store/node-store.ts";
import { encodeRequest, type Fields, PrepareFixture } from "./testing/prepare-fixture.ts";
import { writeResult } from "./write-result.ts";

test("a rejected write returns its error code and no response body", () => {
  const fixture = new PrepareFixture();
  for (const type of [OpCode.create, OpCode.create2, OpCode.setData, OpCode.delete, OpCode.setACL]) {
    fixture.errorCodeOf(type, { path: "/no/where" });
    const [result] = fixture.apply();
    const writer = new Writer();
    assert.ok(result !== undefined);
    assert.equal(writeResult(writer, fixture.tree.nodes, type, result), ErrorCode.NONODE);
    assert.equal(writer.length, 0);
  }
});

function multi(fixture: PrepareFixture, ops: Fields[]): { err: number; body: Uint8Array } {
  fixture.submit(OpCode.multi, encodeRequest(OpCode.multi, { ops }));
  const [result] = fixture.apply();
  const writer = new Writer();
  assert.ok(result !== undefined);
  const err = writeResult(writer, fixture.tree.nodes, OpCode.multi, result);
  return { err, body: writer.copy() };
}

test("each result of a multi has the node's Stat right after that operation", () => {
  const { err, body } = multi(new PrepareFixture(), [
    { type: OpCode.create2, path: "/x", data: "1" },
    { type: OpCode.setData, path: "/x", data: "22" },
    { type: OpCode.createContainer, path: "/x/c", flags: CreateMode.CONTAINER },
    { type: OpCode.delete, path: "/x/c" },
  ]);
  assert.equal(err, ErrorCode.OK);
  const summaries = decode(MultiResponse, body).map((part: MultiResult) =>
    "stat" in part ? [part.type, part.stat.version, part.stat.dataLength] : [part.type],
  );
  assert.deepEqual(summaries, [
    [OpCode.create2, 0, 1],
    [OpCode.setData, 1, 2],
    [OpCode.create2, 0, 0],
    [OpCode.delete],
  ]);
});

test("SESSIONMOVED produces no response body, even for one operation of a multi", () => {
  const fixture = new PrepareFixture();
  fixture.checkSession = () => ErrorCode.SESSIONMOVED;
  const { err, body } = multi(fixture, [{ type: OpCode.create, path: "/x" }]);
  assert.deepEqual([err, body.length], [ErrorCode.SESSIONMOVED, 0]);
  const single = { type: OpCode.error, err: ErrorCode.SESSIONMOVED, node: NONE };
  assert.equal(writeResult(new Writer(), fixture.tree.nodes, OpCode.create, single), ErrorCode.SESSIONMOVED);
});
