// Tests connections to the election and quorum ports that have not sent any data yet.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Connection, plainHandshake } from "@vivarium/core/runtime";
import { awaitFirstBytes } from "./peer-handshake-stage.ts";
import { hostOf, TransportFixture } from "./testing/transport-fixture.ts";

test("a connection is passed to the protocol with its first bytes", async () => {
  const fixture = new TransportFixture();
  const network = fixture.network.host(hostOf(1));
  const received: string[] = [];
  const accept = (connection: Connection) =>
    awaitFirstBytes(plainHandshake).accept(connection, () => {
      received.push("ready");
      connection.onData = (chunk) => void received.push(Buffer.from(chunk).toString());
    });
  await fixture.clock.runUntil(network.listen({ port: 1 }, accept));
  const caller = fixture.dial(hostOf(2), 1, 1);
  await fixture.settle();
  assert.deepEqual(received, []);
  caller.connection.write(Buffer.from("one"));
  await fixture.settle();
  caller.connection.write(Buffer.from("two"));
  await fixture.settle();
  assert.deepEqual(received, ["ready", "one", "two"]);
});

test("a connection can be rejected when its first bytes arrive", async () => {
  const fixture = new TransportFixture();
  const accept = (connection: Connection) =>
    awaitFirstBytes(plainHandshake).accept(connection, () => connection.destroy());
  await fixture.clock.runUntil(fixture.network.host(hostOf(1)).listen({ port: 1 }, accept));
  const caller = fixture.dial(hostOf(2), 1, 1);
  caller.connection.write(Buffer.from("one"));
  await fixture.settle();
  assert.equal(caller.isClosed, true);
});

test("a TLS connection to a plaintext port is rejected with advice", async () => {
  const fixture = new TransportFixture();
  const problems: (string | undefined)[] = [];
  const accept = (connection: Connection) => {
    connection.onClose = (error) => void problems.push(error?.message);
    awaitFirstBytes(plainHandshake).accept(connection, () =>
      assert.fail("a TLS handshake must not reach the protocol"),
    );
  };
  await fixture.clock.runUntil(fixture.network.host(hostOf(1)).listen({ port: 1 }, accept));
  const caller = fixture.dial(hostOf(2), 1, 1);
  caller.connection.write(Uint8Array.of(0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3));
  await fixture.settle();
  assert.match(problems.join(), /uses TLS.*portUnification=true/);
});
