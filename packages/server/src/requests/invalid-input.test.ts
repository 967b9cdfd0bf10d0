// Invalid client input. The offending connection gets the same reply as from Apache ZooKeeper, or is closed with one
// log line. Other connections are unaffected.

import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@vivarium/core/jute";
import { CreateMode, CreateRequest, ErrorCode, OpCode } from "@vivarium/core/protocol";
import {
  check,
  create,
  createBody,
  createContainer,
  deleteContainer,
  exists,
  framed,
  getData,
  type RawClient,
  type Reply,
  raw,
  requestFrame,
  summarizePackets,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

/** A server with two clients, one of which will misbehave. */
async function twoClients(settings = {}) {
  const bed = await TestBed.start(settings);
  const [badClient, goodClient] = [await bed.client(), await bed.client()];
  await goodClient.call(create("/good"));
  goodClient.take();
  return { bed, badClient, goodClient };
}

async function assertOtherClientsUnaffected(bed: TestBed, goodClient: RawClient): Promise<void> {
  assert.equal(await goodClient.outcome(exists("/good")), "OK");
  assert.equal(goodClient.isClosed, false);
  const newClient = await bed.client();
  assert.equal(await newClient.outcome(exists("/good")), "OK");
  await bed.stop();
}

for (const { name, request } of [
  { name: "an unknown op", request: raw(99) },
  { name: "an unknown negative op", request: raw(-42) },
  { name: "check outside of a multi", request: check("/good") },
  { name: "a notification", request: raw(OpCode.notification) },
  { name: "error", request: raw(OpCode.error, Uint8Array.of(0, 0, 0, 0)) },
  { name: "createSession", request: raw(OpCode.createSession, Uint8Array.of(0, 0, 0x27, 0x10)) },
  { name: "deleteContainer", request: deleteContainer("/good") },
]) {
  test(`${name}: UNIMPLEMENTED with zxid -1, then the connection is closed`, async () => {
    const { bed, badClient, goodClient } = await twoClients();
    const zxid = bed.server.lastProcessedZxid;
    badClient.send(request);
    badClient.send(create("/after"));
    await bed.settle();
    const [reply, ...others] = badClient.take() as Reply[];
    assert.deepEqual([reply?.xid, reply?.zxid, reply?.err], [1, -1, ErrorCode.UNIMPLEMENTED]);
    assert.deepEqual(others, []);
    assert.equal(badClient.isClosed, true);
    assert.equal(bed.server.lastProcessedZxid, zxid, "no transaction was created");
    assert.equal(bed.logged("warn").length, 1);
    await assertOtherClientsUnaffected(bed, goodClient);
  });
}

test("a client cannot use deleteContainer, even on an empty container", async () => {
  const { bed, badClient, goodClient } = await twoClients();
  await goodClient.call(createContainer("/container"));
  badClient.send(deleteContainer("/container"));
  await bed.settle();
  assert.equal(await goodClient.outcome(exists("/container")), "OK");
  await assertOtherClientsUnaffected(bed, goodClient);
});

const utf8Path = encode(CreateRequest, createBody("/a__b", { mode: CreateMode.PERSISTENT }));
utf8Path.set([0xc3, 0x28], 4 + 2);

/** Each of these closes an established connection without a reply. */
const malformedFrames: readonly { name: string; bytes: Uint8Array }[] = [
  { name: "a negative length", bytes: Uint8Array.of(0xff, 0xff, 0xff, 0xff) },
  { name: "the most negative length", bytes: Uint8Array.of(0x80, 0, 0, 0) },
  { name: "a length over jute.maxbuffer", bytes: Uint8Array.of(0, 0x10, 0, 0) },
  { name: "the largest possible length", bytes: Uint8Array.of(0x7f, 0xff, 0xff, 0xff) },
  { name: "an empty frame", bytes: Uint8Array.of(0, 0, 0, 0) },
  { name: "a frame too short for a header", bytes: framed(Uint8Array.of(0, 0, 0, 1, 0, 0, 0)) },
  { name: "a SASL request without a token", bytes: requestFrame(raw(OpCode.sasl, new Uint8Array(4).fill(255)), 1) },
  { name: "a truncated auth packet", bytes: requestFrame(raw(OpCode.auth, Uint8Array.of(0, 0, 0, 0)), -4) },
];

for (const { name, bytes } of malformedFrames) {
  test(`${name} closes the connection without a reply and logs one warning`, async () => {
    const { bed, badClient, goodClient } = await twoClients();
    badClient.sendBytes(bytes);
    badClient.send(create("/after"));
    await bed.settle();
    assert.deepEqual(badClient.take(), []);
    assert.equal(badClient.isClosed, true);
    assert.equal(bed.logged("warn").length, 1);
    assert.equal(await goodClient.outcome(exists("/after")), "NONODE");
    await assertOtherClientsUnaffected(bed, goodClient);
  });
}

for (const { name, bytes } of [
  { name: "an impossible length", bytes: Uint8Array.of(0x7f, 0xff, 0xff, 0xff) },
  { name: "a negative length", bytes: Uint8Array.of(0xff, 0xff, 0xff, 0xff) },
  { name: "HTTP", bytes: Buffer.from("GET / HTTP/1.1\r\n\r\n") },
  { name: "TLS", bytes: Buffer.from("1603010200010001fc0303", "hex") },
  { name: "a truncated ConnectRequest", bytes: framed(new Uint8Array(20)) },
  { name: "an empty frame", bytes: framed(new Uint8Array(0)) },
]) {
  test(`${name} as the first message closes the connection and logs one warning`, async () => {
    const { bed, goodClient } = await twoClients();
    const badClient = await bed.connect();
    badClient.sendBytes(bytes);
    await bed.settle();
    assert.equal(badClient.text, "");
    assert.equal(badClient.isClosed, true);
    assert.equal(bed.logged("warn").length, 1);
    await assertOtherClientsUnaffected(bed, goodClient);
  });
}

for (const { name, request, answer, zxids = 0 } of [
  { name: "a truncated write", request: raw(OpCode.create, Uint8Array.of(0, 0, 0, 9, 47)) },
  {
    name: "a path that is not valid UTF-8",
    request: raw(OpCode.create, utf8Path),
    answer: "#1 BADARGUMENTS",
    zxids: 1,
  },
  { name: "a read without a body", request: raw(OpCode.getData) },
  { name: "a multi without a terminator", request: raw(OpCode.multi, Uint8Array.of(0, 0, 0, 13, 0)), zxids: 1 },
  { name: "a vector of two billion elements", request: raw(OpCode.setWatches, new Uint8Array(12).fill(0x7f)) },
]) {
  test(`${name} gets the same reply and uses the same zxids as in Apache ZooKeeper, without affecting other clients`, async () => {
    const { bed, badClient, goodClient } = await twoClients();
    const zxid = bed.server.lastProcessedZxid;
    badClient.send(request);
    await bed.settle();
    assert.deepEqual(summarizePackets(badClient.take()), [answer ?? "#1 MARSHALLINGERROR"]);
    assert.equal(bed.server.lastProcessedZxid - zxid, zxids);
    await assertOtherClientsUnaffected(bed, goodClient);
  });
}

test("an incomplete frame uses memory only for the bytes received, and is dropped when its session expires", async () => {
  const { bed, badClient, goodClient } = await twoClients();
  badClient.sendBytes(Uint8Array.of(0, 0x0f, 0xff, 0xff, 0, 0, 0, 1));
  await bed.settle();
  const [connection] = bed.server.listener.connections();
  assert.ok(connection);
  assert.ok(connection.receiveBuffer.frames.bytes.length < 100);
  for (let i = 0; i < 12; i++) {
    await bed.clock.run(1000);
    await goodClient.call(exists("/good"));
  }
  assert.equal(badClient.isClosed, true);
  await assertOtherClientsUnaffected(bed, goodClient);
});

test("a request that arrives byte by byte is processed", async () => {
  const { bed, badClient } = await twoClients();
  for (const byte of requestFrame(getData("/good"), 7)) {
    badClient.sendBytes(Uint8Array.of(byte));
    await bed.settle();
  }
  assert.deepEqual(summarizePackets(badClient.take()), ["#7 OK"]);
  await bed.stop();
});

test("bytes after a request's record are ignored, as Apache ZooKeeper ignores them", async () => {
  const { bed, badClient } = await twoClients();
  const { type, record } = getData("/good");
  assert.equal(await badClient.outcome(raw(type, Buffer.concat([record, Buffer.alloc(30, 255)]))), "OK");
  await bed.stop();
});

test("jute.maxbuffer is the exact maximum frame size", async () => {
  const limit = 4096;
  const { bed, badClient, goodClient } = await twoClients({ "jute.maxbuffer": limit });
  const overhead = requestFrame(create("/x"), 1).length - 4;
  assert.equal(await badClient.outcome(create("/x", { data: new Uint8Array(limit - overhead) })), "OK");
  badClient.send(create("/y", { data: new Uint8Array(limit - overhead + 1) }));
  await bed.settle();
  assert.equal(badClient.isClosed, true);
  assert.equal(await goodClient.outcome(exists("/y")), "NONODE");
  const [line] = bed.logs.records.filter(({ level }) => level === "warn");
  assert.match(String(line?.fields["problem"]), /4097 bytes.*jute\.maxbuffer.*4096/);
  await assertOtherClientsUnaffected(bed, goodClient);
});

test("a client that half-closes the connection still gets its replies", async () => {
  const { bed, badClient } = await twoClients();
  badClient.send(getData("/good"));
  badClient.connection.end();
  await bed.settle();
  assert.deepEqual(summarizePackets(badClient.take()), ["#1 OK"]);
  assert.equal(badClient.isClosed, true);
  await bed.stop();
});
