import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, OpCode } from "@vivarium/core/protocol";
import { fillerData } from "./bodies.ts";
import { createMany } from "./bulk.ts";
import { LoadSession } from "./session.ts";
import { reply, startScriptedServer } from "./testing/scripted-server.ts";

const COUNT = 2500;
const pathOf = (index: number) => `/n${index}`;

/** Opens a session with a server that replies with the error code from `errOf` and records each xid. */
async function session(errOf: (xid: number) => number) {
  const receivedXids: number[] = [];
  const { network, address } = await startScriptedServer(6000, (xid, connection) => {
    receivedXids.push(xid);
    connection.write(reply(xid, errOf(xid)));
  });
  return { receivedXids, session: await LoadSession.open(network, address) };
}

test("createMany sends one request per node and accepts nodes that already exist", async () => {
  const { receivedXids, session: client } = await session((xid) => (xid === 7 ? ErrorCode.NODEEXISTS : 0));
  const seen: number[] = [];
  await createMany(client, COUNT, pathOf, { data: fillerData(1), onProgress: (done) => seen.push(done) });
  assert.equal(receivedXids.length, COUNT);
  assert.equal(new Set(receivedXids).size, COUNT);
  assert.ok(seen.length > 1 && seen.every((done, at) => at === 0 || done >= (seen[at - 1] ?? 0)));
  client.drop();
});

test("createMany stops at an error and waits for requests in flight, so the session stays usable", async () => {
  const { receivedXids, session: client } = await session((xid) => (xid >= 7 && xid < 50 ? ErrorCode.NONODE : 0));
  await assert.rejects(createMany(client, COUNT, pathOf, { data: fillerData(1) }), /request 7 of 2500: .*NONODE/);
  assert.equal(client.inFlight, 0);
  assert.ok(receivedXids.length < COUNT);
  await client.call(OpCode.sync);
  client.drop();
});

test("createMany limits the number of large requests in flight", async () => {
  let maxInFlight = 0;
  let open = 0;
  const { network, address } = await startScriptedServer(6000, (xid, connection) => {
    maxInFlight = Math.max(maxInFlight, ++open);
    setImmediate(() => {
      open--;
      connection.write(reply(xid, 0));
    });
  });
  const client = await LoadSession.open(network, address);
  await createMany(client, 20, pathOf, { data: fillerData(1_000_000) });
  assert.ok(maxInFlight <= 4, `${maxInFlight} requests were in flight`);
  client.drop();
});
