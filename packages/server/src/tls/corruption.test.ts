// A corrupted handshake or record closes only the affected connection, and the server keeps serving other clients.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { SeededRandom } from "@vivarium/core/runtime";
import { clientSettings, echoFrom, SecurePort } from "./testing/secure-port.ts";

const CLIENTS = 160;
const CONCURRENCY = 40;
const TIMEOUT_MS = 1000;

test("one corrupted byte anywhere in a client's stream affects no other client", async (t) => {
  const port = await SecurePort.open(clientSettings);
  const random = new SeededRandom(7);
  t.after(() => port.close());
  // The stream's length depends on the OpenSSL version, so the first connection is measured instead of corrupted.
  let sentBytes = 0;
  // A proxy between the client and the server that flips one bit.
  const proxy = createServer((client) => {
    const server = connect(port.port, "127.0.0.1");
    const isFirst = sentBytes === 0;
    let bytesUntilCorruption = isFirst ? -1 : random.int(Math.ceil(1.2 * sentBytes));
    client.on("data", (chunk: Buffer) => {
      const at = bytesUntilCorruption;
      if (at >= 0 && at < chunk.length) {
        chunk[at] = (chunk[at] as number) ^ (1 << random.int(8));
        // If a length field is corrupted, both sides wait for more data. Intact connections have no timeout.
        client.setTimeout(TIMEOUT_MS, () => client.destroy());
      }
      if (isFirst) sentBytes += chunk.length;
      bytesUntilCorruption -= chunk.length;
      server.write(chunk);
    });
    server.on("data", (chunk) => client.write(chunk));
    for (const [socket, peer] of [
      [client, server],
      [server, client],
    ] as const) {
      socket.on("error", () => {});
      socket.on("close", () => peer.destroy());
    }
  }).listen(0, "127.0.0.1");
  t.after(() => proxy.close());
  await once(proxy, "listening");
  const { port: proxyPort } = proxy.address() as AddressInfo;
  const echo = () => echoFrom(port.connect("bob.pem", { port: proxyPort }));
  assert.equal(await echo(), "hello");
  const results: string[] = [];
  for (let i = 0; i < CLIENTS; i += CONCURRENCY) {
    results.push(...(await Promise.all(Array.from({ length: CONCURRENCY }, echo))));
  }
  assert.ok(results.includes("closed"));
  assert.deepEqual([...new Set(results)].sort(), ["closed", "hello"], "corrupted data is never delivered");
  assert.equal(await port.sendHello("bob.pem"), "hello");
});
