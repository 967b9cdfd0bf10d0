/** Recursive deletes that are prepared while earlier transactions are not applied yet, and their limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode, int, Reader } from "@vivarium/core/jute";
import { CreateMode, ErrorCode, ExtendedOp, errorName, type MultiOp, OpCode, readTxn } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import {
  alone,
  checkNotExists,
  createBody,
  createIfNotExists,
  multi,
  type Request,
  removeRecursive,
} from "@vivarium/test-support";
import { NONE, type Prepared } from "../tree/index.ts";
import { PrepareFixture } from "../tree/testing/prepare-fixture.ts";
import { type KeeperWriteLimits, prepareKeeperWrite } from "./keeper-writes.ts";

function fixtureWith(overrides: Partial<KeeperWriteLimits> = {}): PrepareFixture {
  const limits = { recursiveDeleteMaxNodes: 2048, maxBufferBytes: 0xfffff, ...overrides };
  return new PrepareFixture({ extendedWrite: (context, request) => prepareKeeperWrite(context, request, limits) });
}

/** Prepares a request without applying it. */
function submit(fixture: PrepareFixture, { type, record }: Request, sessionId = 1n): Prepared {
  return fixture.submit(ExtendedOp.extendedWrite, Buffer.concat([encode(int, type), record]), { sessionId });
}

const createOp = (path: string, mode = 0): MultiOp => ({ type: OpCode.create, ...createBody(path, { mode }) });
const deleteOp = (path: string): MultiOp => ({ type: OpCode.delete, path, version: -1 });

function deletedBy({ txn: { body } }: Prepared): string[] {
  assert.equal(body.type, OpCode.multi);
  return body.txns.flatMap((part) => (part.type === OpCode.delete ? [part.path] : []));
}

test("a recursive delete includes pending creates, and excludes pending deletes and closing sessions' nodes", () => {
  const fixture = fixtureWith();
  submit(fixture, multi(...["/a", "/a/kept", "/a/deleted", "/a/replaced", "/ab"].map((path) => createOp(path))));
  submit(fixture, multi(createOp("/a/lock", CreateMode.EPHEMERAL)), 2n);
  fixture.apply();
  submit(fixture, multi(deleteOp("/a/deleted"), deleteOp("/a/replaced"), createOp("/a/replaced")));
  submit(fixture, multi(createOp("/a/new"), createOp("/a/new/x"), createOp("/ab/x")));
  submit(fixture, multi(createOp("/a/rolled-back"), checkNotExists("/a")));
  fixture.submit(OpCode.closeSession, new Uint8Array(0), { sessionId: 2n });
  assert.equal(errorName(submit(fixture, alone(removeRecursive("/a", 4))).err), "NOTEMPTY");
  const prepared = submit(fixture, alone(removeRecursive("/a", 5)));
  assert.deepEqual(deletedBy(prepared), ["/a/new/x", "/a/new", "/a/replaced", "/a/kept", "/a"]);
  fixture.apply();
  assert.equal(fixture.tree.nodes.findPath("/a"), NONE);
  assert.deepEqual(fixture.digestMismatches, []);
});

test("random writes have the same results whether or not the earlier ones are applied", () => {
  const contentOf = (prepared: Prepared) => {
    const { header, body, digest } = readTxn(new Reader(prepared.entry));
    // Siblings may be deleted in any order.
    const parts =
      body.type === OpCode.multi ? body.txns.map((part) => `${part.type} ${"path" in part && part.path}`) : [];
    return { type: header.type, err: prepared.err, digest, parts: parts.sort() };
  };
  let largestDelete = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed);
    const randomPath = () => Array.from({ length: 1 + random.int(3) }, () => `/${"ab"[random.int(2)]}`).join("");
    const builders = [
      ...Array.from({ length: 6 }, () => createIfNotExists),
      (path: string) => createIfNotExists(path, { mode: CreateMode.EPHEMERAL }),
      (path: string) => removeRecursive(path, random.int(8)),
      checkNotExists,
      deleteOp,
    ];
    const randomOp = () => (builders[random.int(builders.length)] as (path: string) => MultiOp)(randomPath());
    const [serial, pipelined] = [fixtureWith(), fixtureWith()];
    for (let step = 0; step < 200; step++) {
      const sessionId = BigInt(1 + Math.floor(step / 10));
      const request = multi(...Array.from({ length: 1 + random.int(3) }, randomOp));
      const [expected, actual] = [serial, pipelined].map((fixture) =>
        step % 10 === 9
          ? fixture.submit(OpCode.closeSession, new Uint8Array(0), { sessionId })
          : submit(fixture, request, sessionId),
      ) as [Prepared, Prepared];
      assert.deepEqual(contentOf(actual), contentOf(expected), `seed ${seed}, step ${step}`);
      if (actual.txn.body.type === OpCode.multi) largestDelete = Math.max(largestDelete, deletedBy(actual).length);
      serial.apply();
      if (random.int(8) === 0) pipelined.apply(random.int(12));
    }
    pipelined.apply();
    assert.equal(pipelined.tree.digest(), serial.tree.digest(), `seed ${seed}`);
    assert.deepEqual([...serial.digestMismatches, ...pipelined.digestMismatches], [], `seed ${seed}`);
  }
  assert.ok(largestDelete >= 5, `the largest transaction deleted only ${largestDelete} nodes`);
});

test("the whole transaction of a recursive delete is at most jute.maxbuffer bytes", () => {
  const paths = ["/a", ...Array.from({ length: 20 }, (_, index) => `/a/${"é".repeat(50)}${index}`)];
  const request = multi(removeRecursive("/a"), createIfNotExists("/b", { data: "x".repeat(100) }));
  const prepareWith = (maxBufferBytes: number) => {
    const fixture = fixtureWith({ maxBufferBytes });
    for (const path of paths) fixture.execute(OpCode.create, { path });
    return submit(fixture, request);
  };
  const size = prepareWith(10_000).entry.length;
  assert.equal(deletedBy(prepareWith(size)).length, paths.length);
  for (const maxBufferBytes of [size - 1, size - 500, 200]) {
    const errors = [ErrorCode.NOTEMPTY, ErrorCode.RUNTIMEINCONSISTENCY].map((err) => ({ type: OpCode.error, err }));
    assert.deepEqual(prepareWith(maxBufferBytes).txn.body, { type: OpCode.multi, txns: errors });
  }
});

test("the search for pending children is bounded", () => {
  const fixture = fixtureWith();
  fixture.execute(OpCode.create, { path: "/applied" });
  fixture.execute(OpCode.create, { path: "/applied/x" });
  for (let index = 0; index < 9; index++) submit(fixture, multi(createOp(`/${"x".repeat(500_000)}${index}`)));
  submit(fixture, multi(createOp("/pending"), createOp("/pending/x")));
  assert.equal(errorName(submit(fixture, alone(removeRecursive("/pending"))).err), "NOTEMPTY");
  assert.equal(errorName(submit(fixture, alone(removeRecursive("/applied"))).err), "OK");
  fixture.apply();
  assert.equal(errorName(submit(fixture, alone(removeRecursive("/pending"))).err), "OK");
});

test("every operation checks the session, even if it would change nothing", () => {
  const fixture = fixtureWith();
  fixture.checkSession = () => ErrorCode.SESSIONEXPIRED;
  for (const op of [checkNotExists("/a"), createIfNotExists("/"), removeRecursive("/a")]) {
    assert.equal(errorName(submit(fixture, multi(op)).err), "SESSIONEXPIRED");
  }
});

test("a leader without the extensions logs an error for an extended write", () => {
  const { txn } = submit(new PrepareFixture(), alone(createIfNotExists("/a")));
  assert.deepEqual([txn.header.type, txn.body], [OpCode.error, { type: OpCode.error, err: ErrorCode.UNIMPLEMENTED }]);
});

test("a forwarded write with an operation that this leader does not have fails and changes nothing", () => {
  const fixture = fixtureWith();
  // Keeper's TryRemove, which has the layout of op 501.
  const type = 505;
  const single = { ...alone(checkNotExists("/a")), type };
  const inMulti = multi(createOp("/a"), checkNotExists("/a"));
  const record = Buffer.from(inMulti.record);
  record.writeInt32BE(type, record.indexOf("000001f5", 0, "hex"));
  for (const request of [single, { ...inMulti, record }]) {
    assert.equal(errorName(submit(fixture, request).err), "MARSHALLINGERROR");
  }
  assert.equal(errorName(submit(fixture, multi(checkNotExists("/a"))).err), "OK");
});
