import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { test } from "node:test";
import { needsLinux, needsPosix, slowSteps } from "@vivarium/test-support";
import { type Connection, isWildcardAddress } from "./network.ts";
import { NodeNetwork, NodeTlsNetwork } from "./node-network.ts";

const addresses = Object.values(networkInterfaces()).flatMap((interfaceAddresses) =>
  (interfaceAddresses ?? []).map(({ address }) => address),
);
const loopbacks = ["127.0.0.1", "::1"].filter((address) => addresses.includes(address));

for (const host of [undefined, "0.0.0.0", "::", "0:0:0:0:0:0:0:0"]) {
  test(`a listener on ${host ?? "the default host"} accepts connections on ${loopbacks.join(" and ")}`, async () => {
    const network = new NodeNetwork();
    const listener = await network.listen({ ...(host && { host }), port: 0 }, (connection) => connection.end());
    const attempts = loopbacks.map(async (address) => {
      const connection = network.connect({ host: address, port: listener.port });
      await new Promise<void>((resolve, reject) => {
        connection.onConnect = resolve;
        connection.onClose = reject;
      });
      connection.destroy();
    });
    await Promise.all(attempts).finally(() => listener.close());
  });
}

test("wildcard addresses are recognized in every notation", () => {
  for (const host of ["0.0.0.0", "0", "::", "::0", "0:0:0:0:0:0:0:0"]) assert.ok(isWildcardAddress(host), host);
  for (const host of ["10.0.0.0", "::1", "localhost", "0.example", "fe80::"]) assert.ok(!isWildcardAddress(host), host);
});

test("a host name is resolved, and an unknown name is reported as an error", async () => {
  const network = new NodeNetwork();
  const listener = await network.listen({ host: "localhost", port: 0 }, (connection) => connection.end());
  const outcome = (host: string) =>
    new Promise<string>((resolve) => {
      const connection = network.connect({ host, port: listener.port });
      connection.onConnect = () => {
        resolve("connected");
        connection.destroy();
      };
      connection.onClose = (error) => resolve(String(error));
    });
  assert.equal(await outcome("localhost"), "connected");
  assert.match(await outcome("unknown.invalid"), /getaddrinfo (ENOTFOUND|EAI_AGAIN) unknown\.invalid/);
  await listener.close();
});

test("writes and an end before onConnect reach the peer in order", async (t) => {
  const network = new NodeNetwork();
  const received: number[] = [];
  const listener = await network.listen({ host: "127.0.0.1", port: 0 }, (peer) => {
    peer.onData = (chunk) => received.push(...chunk);
  });
  t.after(() => listener.close());
  const connection = network.connect({ host: "127.0.0.1", port: listener.port });
  connection.write(Uint8Array.of(1));
  connection.write(Uint8Array.of(2));
  connection.end();
  connection.onConnect = () => {
    connection.write(Uint8Array.of(3));
    connection.end();
  };
  await new Promise((resolve) => (connection.onClose = resolve));
  assert.deepEqual(received, [1, 2]);
});

test("a TLS connection uses localAddress, and times out if the handshake gets no response", async (t) => {
  // Only Linux has more than one loopback address by default.
  const localAddress = process.platform === "linux" ? "127.0.0.2" : "127.0.0.1";
  const { promise: accepted, resolve: onAccepted } = Promise.withResolvers<string>();
  const listener = await new NodeNetwork().listen({ host: "127.0.0.1", port: 0 }, (connection) =>
    onAccepted(connection.remoteAddress),
  );
  t.after(() => listener.close());
  const target = { host: "127.0.0.1", port: listener.port, localAddress };
  const tlsNetwork = new NodeTlsNetwork({});
  const withoutTimeout = tlsNetwork.connect(target);
  t.after(() => withoutTimeout.destroy());
  const error = await new Promise<NodeJS.ErrnoException | null>((resolve) => {
    tlsNetwork.connect({ ...target, timeoutMs: 20 }).onClose = resolve;
  });
  assert.equal(error?.code, "ETIMEDOUT");
  assert.equal(await accepted, localAddress);
});

for (const zeroCopyReads of [false, true]) {
  for (const pauses of [false, true]) {
    test(`paced input arrives whole, over many turns; zeroCopyReads=${zeroCopyReads}, pauses=${pauses}`, async (t) => {
      const steps = slowSteps(t, 10);
      const options = { host: "127.0.0.1", port: 0, zeroCopyReads, pacedChunkBytes: 10_000 };
      const listener = await new NodeNetwork().listen(options, (connection) => {
        const chunks: Uint8Array[] = [];
        let isPaused = false;
        connection.onData = (chunk) => {
          assert.ok(!isPaused && chunk.length <= options.pacedChunkBytes);
          chunks.push(chunk.slice());
          if (steps.take() % 2 === 0 || !pauses) return;
          isPaused = true;
          connection.pause();
          setImmediate(() => {
            isPaused = false;
            connection.resume();
          });
        };
        connection.onEnd = () => {
          connection.write(Buffer.concat(chunks));
          connection.end();
        };
      });
      t.after(() => listener.close());
      const inputs = Array.from({ length: 10 }, (_, index) => randomBytes(4 ** index));
      const echoOf = async (input: Buffer) =>
        Buffer.concat(await connect(listener.port, options.host).end(input).toArray());
      assert.deepEqual(await Promise.all(inputs.map(echoOf)), inputs);
      // One chunk exhausts the budget for new input, and one that for waiting input.
      assert.ok(steps.mostPerTurn <= 3, `${steps.mostPerTurn} chunks in one turn`);
    });
  }
}

test(
  "the sent bytes of a connection include a part of a write that is not complete",
  needsPosix("partial writes"),
  async (t) => {
    const size = 64 << 20;
    const accepted: Connection[] = [];
    const listener = await new NodeNetwork().listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      accepted.push(connection);
      connection.write(new Uint8Array(size));
    });
    const client = connect(listener.port, "127.0.0.1").on("error", () => {});
    t.after(() => listener.close());
    await once(client, "readable");
    const { sentBytes = Number.NaN, bufferedBytes } = accepted[0] as Connection;
    client.destroy();
    accepted[0]?.destroy();
    assert.equal(bufferedBytes, size);
    assert.ok(sentBytes > 0 && sentBytes < size, `${sentBytes} bytes`);
  },
);

test(
  "a connection that was reset before it was accepted is not served",
  needsLinux("accepting a connection that was reset"),
  async (t) => {
    const received = Promise.withResolvers<string>();
    const listener = await new NodeNetwork().listen(
      { host: "127.0.0.1", port: 0, zeroCopyReads: true },
      (connection) => {
        connection.onData = (chunk) => received.resolve(Buffer.from(chunk).toString());
      },
    );
    t.after(() => listener.close());
    // This process accepts nothing while it waits for the other.
    const script = `const socket = net.connect(${listener.port}, "127.0.0.1", () => socket.write("stale", () => socket.resetAndDestroy()))`;
    execFileSync(process.execPath, ["--eval", script]);
    connect(listener.port, "127.0.0.1").end("fresh");
    assert.equal(await received.promise, "fresh");
  },
);
