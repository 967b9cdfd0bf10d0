/** Tests the handshake limit with real sockets, where the TLS transport reports whom a handshake waits for. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { clientSettings, echoFrom, SecurePort } from "./testing/secure-port.ts";

for (const ioThreads of [0, 1]) {
  test(`at the limit, a silent connection is evicted and an older answered one is kept (ioThreads=${ioThreads})`, async (t) => {
    const limits = { maxHandshakes: 2, maxWaiting: 10 };
    const port = await SecurePort.open({ ...clientSettings, ioThreads }, "secureClients", limits);
    t.after(() => port.close());
    const open = async () => {
      const socket = connect(port.port, "127.0.0.1").on("error", () => {});
      t.after(() => socket.destroy());
      await once(socket, "connect");
      return socket;
    };
    const socket = await open();
    const held = new Duplex({ read() {}, write: (chunk, _encoding, done) => void socket.write(chunk, done) });
    const slowEcho = echoFrom(port.connect("bob.pem", { socket: held }));
    await once(socket, "readable");
    const silentClosed = once((await open()).resume(), "close");

    const burst = Array.from({ length: 5 }, () => echoFrom(port.connect("bob.pem")));
    assert.deepEqual(await Promise.all(burst), Array(5).fill("hello"));
    await silentClosed;
    assert.deepEqual(port.problems, ["the handshake limit is reached, and this handshake was slow"]);
    socket.on("data", (chunk) => held.push(chunk)).on("close", () => held.destroy());
    assert.equal(await slowEcho, "hello");
  });
}
