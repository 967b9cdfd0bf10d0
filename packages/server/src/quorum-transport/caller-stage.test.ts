// Tests connections to the election and quorum ports that have not sent any data yet.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Connection, plainHandshake } from "@vivarium/core/runtime";
import { awaitFirstBytes } from "./caller-stage.ts";
import { hostOf, PeerBed } from "./testing/peer-bed.ts";

test("a connection is passed to the protocol with its first bytes", async () => {
  const bed = new PeerBed();
  const network = bed.network.host(hostOf(1));
  const received: string[] = [];
  const accept = (connection: Connection) =>
    awaitFirstBytes(plainHandshake).accept(connection, () => {
      received.push("ready");
      connection.onData = (chunk) => void received.push(Buffer.from(chunk).toString());
    });
  await bed.clock.runUntil(network.listen({ port: 1 }, accept));
  const caller = bed.dial(hostOf(2), 1, 1);
  await bed.settle();
  assert.deepEqual(received, []);
  caller.connection.write(Buffer.from("one"));
  await bed.settle();
  caller.connection.write(Buffer.from("two"));
  await bed.settle();
  assert.deepEqual(received, ["ready", "one", "two"]);
});

test("a connection can be rejected when its first bytes arrive", async () => {
  const bed = new PeerBed();
  const accept = (connection: Connection) =>
    awaitFirstBytes(plainHandshake).accept(connection, () => connection.destroy());
  await bed.clock.runUntil(bed.network.host(hostOf(1)).listen({ port: 1 }, accept));
  const caller = bed.dial(hostOf(2), 1, 1);
  caller.connection.write(Buffer.from("one"));
  await bed.settle();
  assert.equal(caller.isClosed, true);
});

test("a TLS connection to a plaintext port is rejected with advice", async () => {
  const bed = new PeerBed();
  const problems: (string | undefined)[] = [];
  const accept = (connection: Connection) => {
    connection.onClose = (error) => void problems.push(error?.message);
    awaitFirstBytes(plainHandshake).accept(connection, () =>
      assert.fail("a TLS handshake must not reach the protocol"),
    );
  };
  await bed.clock.runUntil(bed.network.host(hostOf(1)).listen({ port: 1 }, accept));
  const caller = bed.dial(hostOf(2), 1, 1);
  caller.connection.write(Uint8Array.of(0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3));
  await bed.settle();
  assert.match(problems.join(), /uses TLS.*portUnification=true/);
});
