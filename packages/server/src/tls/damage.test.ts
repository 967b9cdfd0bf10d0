// Whatever a stranger makes of a handshake, or of what follows it: his own connection ends, and the next client is served.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { SeededRandom } from "@vivarium/core/runtime";
import { answerTo, clientSettings, SecurePort } from "./testing/secure-port.ts";

const CLIENTS = 160;
const AT_ONCE = 40;
const PATIENCE_MS = 1000;

test("one damaged byte in what a client sends, anywhere, harms nobody else", async (t) => {
  const port = await SecurePort.open(clientSettings);
  const random = new SeededRandom(7);
  t.after(() => port.close());
  // What a client sends differs between versions of OpenSSL, so the first one is not damaged, but measured.
  let sentBytes = 0;
  // Stands between the client and the port, and turns one bit over.
  const line = createServer((client) => {
    const server = connect(port.port, "127.0.0.1");
    const isFirst = sentBytes === 0;
    let left = isFirst ? -1 : random.int(Math.ceil(1.2 * sentBytes));
    client.on("data", (chunk: Buffer) => {
      const at = left;
      if (at >= 0 && at < chunk.length) chunk[at] = (chunk[at] as number) ^ (1 << random.int(8));
      if (isFirst) sentBytes += chunk.length;
      left -= chunk.length;
      server.write(chunk);
    });
    server.on("data", (chunk) => client.write(chunk));
    for (const [one, other] of [
      [client, server],
      [server, client],
    ] as const) {
      one.on("error", () => {});
      one.on("close", () => other.destroy());
    }
  }).listen(0, "127.0.0.1");
  t.after(() => line.close());
  await once(line, "listening");
  const { port: damaged } = line.address() as AddressInfo;
  // Where a length was damaged, both ends wait for what never comes, until the client gives up.
  const ask = () => {
    const client = port.connect("bob.pem", { port: damaged });
    return answerTo(client.setTimeout(PATIENCE_MS, () => client.destroy()));
  };
  assert.equal(await answerTo(port.connect("bob.pem", { port: damaged })), "hello");
  const answers: string[] = [];
  for (let i = 0; i < CLIENTS; i += AT_ONCE) {
    answers.push(...(await Promise.all(Array.from({ length: AT_ONCE }, ask))));
  }
  assert.ok(answers.includes("closed"));
  assert.deepEqual([...new Set(answers)].sort(), ["closed", "hello"], "nothing arrives but what was sent");
  assert.equal(await port.ask("bob.pem"), "hello");
});
