// Limits on the work and the log output that an unauthenticated client can cause.
import assert from "node:assert/strict";
import { test } from "node:test";
import { OpCode } from "@vivarium/core/protocol";
import { auth, exists, raw } from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

test("an auth packet above 128 KiB is refused", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  assert.equal(await client.outcome(auth("digest", `user:${"p".repeat(1_000_000)}`)), "AUTHFAILED");
  assert.equal(client.isClosed, true);
  await bed.stop();
});

const saslToken = Buffer.alloc(50_000);
saslToken.writeInt32BE(saslToken.length - 4);

for (const [name, request] of [
  ["auth", auth("digest", `user:${"p".repeat(50_000)}`)],
  ["SASL", raw(OpCode.sasl, saslToken)],
] as const) {
  test(`${name} packets of all connections share one rate, and an ordinary login does not wait for it`, async () => {
    const bed = await TestBed.start({ "auth.bytesPerSecond": 100_000 });
    const attackers = [await bed.client(), await bed.client({ address: "10.0.0.8" })];
    const answered = () => attackers.reduce((sum, { replies }) => sum + replies.length, 0);
    for (const attacker of attackers) for (let i = 0; i < 10; i++) attacker.send(request);
    await bed.settle();
    assert.equal(answered(), 8);
    const normalClient = await bed.client();
    assert.deepEqual(
      [await normalClient.outcome(auth("digest", "user:secret")), await normalClient.outcome(exists("/"))],
      ["OK", "OK"],
    );
    await bed.clock.run(2000);
    assert.equal(answered(), 12);
    await bed.clock.run(5000);
    assert.equal(answered(), 20);
    await bed.stop();
  });
}

for (const [name, connectRequest] of [
  ["a wrong session password", { sessionId: 1n, passwd: new Uint8Array(16) }],
  ["a zxid from the future", { lastZxidSeen: 2 ** 40 }],
  ["a session that is left to expire", { timeOut: 2000 }],
] as const) {
  test(`the log line for ${name} is throttled`, async () => {
    const bed = await TestBed.start();
    const before = bed.logs.records.length;
    for (let i = 0; i < 50; i++) {
      const client = await bed.connect();
      await client.handshake(connectRequest);
      client.connection.destroy();
    }
    await bed.clock.run(4000);
    const lines = bed.logs.records.length - before;
    assert.ok(lines >= 10 && lines <= 12, `${lines} lines`);
    await bed.stop();
  });
}

test("an address that opens and abandons many sessions is refused new sessions, and other addresses are unaffected", async () => {
  const bed = await TestBed.start({ memoryLimit: 0, bufferMemoryLimit: 204_800 });
  let opened = 0;
  for (let i = 0; i < 250; i++) {
    const client = await bed.connect();
    if ((await client.handshake()) !== undefined) opened++;
    client.connection.destroy();
  }
  assert.equal(opened, 201);
  await bed.client({ address: "10.0.0.8" });
  await bed.stop();
});

test("a large login waits for one packet of a flooding address, not for all its connections", async () => {
  const bed = await TestBed.start({ "auth.bytesPerSecond": 100_000 });
  const request = auth("digest", `user:${"p".repeat(50_000)}`);
  for (let i = 0; i < 50; i++) (await bed.client()).send(request);
  const normalClient = await bed.client({ address: "10.0.0.8" });
  normalClient.send(request);
  await bed.clock.run(1500);
  assert.equal(normalClient.replies.length, 1);
  await bed.stop();
});

test("the addresses of one IPv6 /64 share one allowance of sessions", async () => {
  const bed = await TestBed.start({ memoryLimit: 0, bufferMemoryLimit: 204_800 });
  let opened = 0;
  for (let i = 1; i <= 250; i++) {
    const client = await bed.connect(`fd00::${i}`);
    if ((await client.handshake()) !== undefined) opened++;
    client.connection.destroy();
  }
  assert.equal(opened, 201);
  await bed.stop();
});
