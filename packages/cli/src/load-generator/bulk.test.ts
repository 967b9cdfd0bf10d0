import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, OpCode } from "@vivarium/core/protocol";
import { dataOf } from "./bodies.ts";
import { createMany } from "./bulk.ts";
import { LoadSession } from "./session.ts";
import { reply, startScripted } from "./testing/scripted-server.ts";

const COUNT = 2500;
const pathOf = (index: number) => `/n${index}`;

/** Opens a session with a server that replies with the error code from `errOf` and records each xid. */
async function session(errOf: (xid: number) => number) {
  const asked: number[] = [];
  const { network, address } = await startScripted(6000, (xid, connection) => {
    asked.push(xid);
    connection.write(reply(xid, errOf(xid)));
  });
  return { asked, session: await LoadSession.open(network, address) };
}

test("createMany sends one request per node and accepts nodes that already exist", async () => {
  const { asked, session: one } = await session((xid) => (xid === 7 ? ErrorCode.NODEEXISTS : 0));
  const seen: number[] = [];
  await createMany(one, COUNT, pathOf, { data: dataOf(1), onProgress: (done) => seen.push(done) });
  assert.equal(asked.length, COUNT);
  assert.equal(new Set(asked).size, COUNT);
  assert.ok(seen.length > 1 && seen.every((done, at) => at === 0 || done >= (seen[at - 1] ?? 0)));
  one.drop();
});

test("createMany stops at an error and waits for requests in flight, so the session stays usable", async () => {
  const { asked, session: one } = await session((xid) => (xid >= 7 && xid < 50 ? ErrorCode.NONODE : 0));
  await assert.rejects(createMany(one, COUNT, pathOf, { data: dataOf(1) }), /request 7 of 2500: .*NONODE/);
  assert.equal(one.inFlight, 0);
  assert.ok(asked.length < COUNT);
  await one.call(OpCode.sync);
  one.drop();
});

test("createMany limits the number of large requests in flight", async () => {
  let most = 0;
  let open = 0;
  const { network, address } = await startScripted(6000, (xid, connection) => {
    most = Math.max(most, ++open);
    setImmediate(() => {
      open--;
      connection.write(reply(xid, 0));
    });
  });
  const one = await LoadSession.open(network, address);
  await createMany(one, 20, pathOf, { data: dataOf(1_000_000) });
  assert.ok(most <= 4, `${most} requests were in flight`);
  one.drop();
});
