// Callers on the ports between servers who have not said anything yet.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Connection, plainHandshake } from "@vivarium/core/runtime";
import { callerSpeaksFirst } from "./caller-stage.ts";
import { hostOf, PeerBed } from "./testing/peer-bed.ts";

test("a connection is the protocol's from its first bytes on, which it hears too", async () => {
  const bed = new PeerBed();
  const network = bed.network.host(hostOf(1));
  const heard: string[] = [];
  const accept = (connection: Connection) =>
    callerSpeaksFirst(plainHandshake).accept(connection, () => {
      heard.push("ready");
      connection.onData = (chunk) => void heard.push(Buffer.from(chunk).toString());
    });
  await bed.clock.runUntil(network.listen({ port: 1 }, accept));
  const caller = bed.dial(hostOf(2), 1, 1);
  await bed.settle();
  assert.deepEqual(heard, []);
  caller.connection.write(Buffer.from("one"));
  await bed.settle();
  caller.connection.write(Buffer.from("two"));
  await bed.settle();
  assert.deepEqual(heard, ["ready", "one", "two"]);
});

test("who is turned away at its first word says nothing more", async () => {
  const bed = new PeerBed();
  const accept = (connection: Connection) =>
    callerSpeaksFirst(plainHandshake).accept(connection, () => connection.destroy());
  await bed.clock.runUntil(bed.network.host(hostOf(1)).listen({ port: 1 }, accept));
  const caller = bed.dial(hostOf(2), 1, 1);
  caller.connection.write(Buffer.from("one"));
  await bed.settle();
  assert.equal(caller.isClosed, true);
});

test("a server that speaks TLS to one that does not is turned away, with what to do about it", async () => {
  const bed = new PeerBed();
  const problems: (string | undefined)[] = [];
  const accept = (connection: Connection) => {
    connection.onClose = (error) => void problems.push(error?.message);
    callerSpeaksFirst(plainHandshake).accept(connection, () => assert.fail("this is no greeting"));
  };
  await bed.clock.runUntil(bed.network.host(hostOf(1)).listen({ port: 1 }, accept));
  const caller = bed.dial(hostOf(2), 1, 1);
  caller.connection.write(Uint8Array.of(0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3));
  await bed.settle();
  assert.match(problems.join(), /speaks TLS.*portUnification=true/);
});
