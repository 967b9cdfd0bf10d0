/** Tests the handshake limit with real sockets, where the TLS transport reports whom a handshake waits for. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { Duplex } from "node:stream";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { HandshakeLimits } from "@vivarium/core/runtime";
import { clientSettings, echoFrom, SecurePort } from "./testing/secure-port.ts";
import { HANDSHAKE_RECORD } from "./tls-records.ts";

/** Opens a port with port unification, on which one answered handshake holds a slot until `finishFirst` is called. */
async function setUp(t: TestContext, ioThreads: number, limits: Partial<HandshakeLimits>) {
  const settings = { ...clientSettings, clientPort: 2181, "client.portUnification": true, ioThreads };
  const port = await SecurePort.open(settings, "clients", { maxWaiting: 10, ...limits });
  t.after(() => port.close());
  const open = async () => {
    const socket = connect(port.port, "127.0.0.1").on("error", () => {});
    t.after(() => socket.destroy());
    await once(socket, "connect");
    return socket;
  };
  const socket = await open();
  const held = new Duplex({ read() {}, write: (chunk, _encoding, done) => void socket.write(chunk, done) });
  const firstEcho = echoFrom(port.connect("bob.pem", { socket: held }));
  await once(socket, "readable");
  const finishFirst = () => {
    socket.on("data", (chunk) => held.push(chunk)).on("close", () => held.destroy());
    return firstEcho;
  };
  return { port, open, finishFirst };
}

const ONE_SLOT = { maxHandshakes: 1, fairHandshakeMs: 600_000 };

for (const ioThreads of [0, 1]) {
  test(`at the limit, a silent connection is evicted and an older answered one is kept (ioThreads=${ioThreads})`, async (t) => {
    const { port, open, finishFirst } = await setUp(t, ioThreads, { maxHandshakes: 2 });
    const silentClosed = once((await open()).resume(), "close");
    const burst = Array.from({ length: 5 }, () => echoFrom(port.connect("bob.pem")));
    assert.deepEqual(await Promise.all(burst), Array(5).fill("hello"));
    await silentClosed;
    assert.deepEqual(port.problems, ["the handshake limit is reached, and this handshake was slow"]);
    assert.equal(await finishFirst(), "hello");
  });

  test(`at the limit, a TLS client waits for its slot, and a plaintext client does not (ioThreads=${ioThreads})`, async (t) => {
    const { port, open, finishFirst } = await setUp(t, ioThreads, ONE_SLOT);
    const waiting = port.connect("bob.pem");
    const waitingEcho = echoFrom(waiting);
    await once(waiting, "connect");
    // A ConnectRequest that waited could take a session back from a newer connection of its client.
    for (let count = 0; count < 20; count++) assert.equal(await echoFrom(await open()), "hello");
    assert.equal(port.accepted.filter(({ security }) => security !== undefined).length, 0);
    assert.deepEqual(await Promise.all([finishFirst(), waitingEcho]), ["hello", "hello"]);
  });

  test(`a connection that has sent nothing when it gets its slot can then start TLS (ioThreads=${ioThreads})`, async (t) => {
    const { port, open, finishFirst } = await setUp(t, ioThreads, ONE_SLOT);
    const socket = await open();
    await finishFirst();
    assert.equal(await echoFrom(await open()), "hello");
    assert.equal(await echoFrom(port.connect("bob.pem", { socket })), "hello");
  });

  test(`a waiting connection is closed if its client gives up, or sends too much (ioThreads=${ioThreads})`, async (t) => {
    const { port, open } = await setUp(t, ioThreads, ONE_SLOT);
    await once((await open()).resume().end(Uint8Array.of(HANDSHAKE_RECORD)), "close");
    const flooding = (await open()).resume();
    flooding.write(new Uint8Array((8 << 10) + 1).fill(HANDSHAKE_RECORD));
    await new Promise((resolve) => flooding.on("close", resolve));
    while (port.problems.length === 0) await nextTurn();
    assert.match(port.problems.join(), /^the handshake limit is reached, and it sent more than 8192 bytes/);
  });
}
