import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection, Network } from "@vivarium/core/runtime";

/** A Network to test. `settle` advances the network's clock until the promise settles. */
export interface NetworkUnderTest {
  network: Network;
  host: string;
  zeroCopyReads?: boolean;
  settle<T>(promise: Promise<T>): Promise<T>;
}

/** Exposes a connection's events as promises. */
function observe(connection: Connection) {
  const received: number[] = [];
  let expectedBytes = 0;
  let onComplete: () => void = () => {};
  connection.onData = (chunk) => {
    for (const byte of chunk) received.push(byte);
    if (received.length >= expectedBytes) onComplete();
  };
  const closed = new Promise<Error | null>((resolve) => {
    connection.onClose = resolve;
  });
  const receive = (count: number): Promise<number[]> =>
    new Promise((resolve) => {
      expectedBytes = count;
      onComplete = () => resolve(received);
      if (received.length >= count) resolve(received);
    });
  return { connection, received, closed, receive };
}

async function connectPair({ network, host, zeroCopyReads = false, settle }: NetworkUnderTest) {
  let onAccept: (connection: Connection) => void = () => {};
  const server = new Promise<ReturnType<typeof observe>>((resolve) => {
    onAccept = (connection) => resolve(observe(connection));
  });
  const listener = await settle(
    network.listen({ host, port: 0, zeroCopyReads: zeroCopyReads }, (connection) => onAccept(connection)),
  );
  const client = observe(network.connect({ host, port: listener.port, zeroCopyReads: zeroCopyReads }));
  const connected = new Promise<void>((resolve) => {
    client.connection.onConnect = resolve;
  });
  await settle(connected);
  return { listener, client, server: await settle(server) };
}

/** Contract tests for Network implementations. */
export function networkContract(name: string, create: () => NetworkUnderTest): void {
  test(`${name}: bytes arrive in order at both ends, and both know each other's address`, async () => {
    const fixture = create();
    const { listener, client, server } = await connectPair(fixture);
    assert.equal(client.connection.remotePort, listener.port);
    assert.equal(server.connection.remoteAddress, client.connection.localAddress);
    assert.equal(server.connection.remotePort, client.connection.localPort);
    client.connection.write(Uint8Array.of(1, 2));
    client.connection.write(Uint8Array.of(3));
    server.connection.write(Uint8Array.of(9));
    assert.deepEqual(await fixture.settle(server.receive(3)), [1, 2, 3]);
    assert.deepEqual(await fixture.settle(client.receive(1)), [9]);
    client.connection.end();
    assert.equal(await fixture.settle(client.closed), null);
    assert.equal(await fixture.settle(server.closed), null);
    await listener.close();
  });

  test(`${name}: data written before end() arrives, and a half-closed connection still delivers the response`, async () => {
    const fixture = create();
    const { listener, client, server } = await connectPair(fixture);
    server.connection.onEnd = () => {
      server.connection.write(Uint8Array.of(7));
      server.connection.end();
    };
    client.connection.write(Uint8Array.of(5));
    client.connection.end();
    assert.deepEqual(await fixture.settle(server.receive(1)), [5]);
    assert.deepEqual(await fixture.settle(client.receive(1)), [7]);
    await fixture.settle(Promise.all([client.closed, server.closed]));
    assert.equal(client.connection.write(Uint8Array.of(1)), false);
    await listener.close();
  });

  test(`${name}: destroy closes both ends and calls onClose once`, async () => {
    const fixture = create();
    const { listener, client, server } = await connectPair(fixture);
    let closes = 0;
    const { onClose } = client.connection;
    client.connection.onClose = (error) => {
      closes++;
      onClose(error);
    };
    client.connection.destroy();
    client.connection.destroy();
    await fixture.settle(Promise.all([client.closed, server.closed]));
    assert.equal(closes, 1);
    await listener.close();
  });

  test(`${name}: a paused connection receives nothing and applies backpressure to the writer`, async () => {
    const fixture = create();
    const { listener, client, server } = await connectPair(fixture);
    server.connection.pause();
    const chunk = new Uint8Array(1024 * 1024);
    let written = 0;
    while (client.connection.write(chunk)) written += chunk.length;
    written += chunk.length;
    assert.ok(client.connection.bufferedBytes > 0);
    const drained = new Promise<void>((resolve) => {
      client.connection.onDrain = resolve;
    });
    let receivedBytes = 0;
    const allReceived = new Promise<void>((resolve) => {
      server.connection.onData = (bytes) => {
        receivedBytes += bytes.length;
        if (receivedBytes === written) resolve();
      };
    });
    assert.equal(receivedBytes, 0);
    server.connection.resume();
    await fixture.settle(Promise.all([drained, allReceived]));
    assert.equal(client.connection.bufferedBytes, 0);
    client.connection.destroy();
    await fixture.settle(server.closed);
    await listener.close();
  });

  test(`${name}: a port in use and a refused connection produce errors with a code`, async () => {
    const fixture = create();
    const { network, host, settle } = fixture;
    const listener = await settle(network.listen({ host, port: 0 }, () => {}));
    const secondListen = settle(network.listen({ host, port: listener.port }, () => {}));
    await assert.rejects(secondListen, { code: "EADDRINUSE" });
    await listener.close();
    const refused = observe(network.connect({ host, port: listener.port }));
    const error = await settle(refused.closed);
    assert.equal((error as NodeJS.ErrnoException).code, "ECONNREFUSED");
  });
}
