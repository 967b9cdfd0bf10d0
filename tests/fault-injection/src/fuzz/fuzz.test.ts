import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import { createServer } from "node:tls";
import { SeededRandom } from "@vivarium/core/runtime";
import { certificates } from "./certificates.ts";
import { clientHello } from "./client-hello.ts";
import { malformed } from "./malformed.ts";
import { runFuzzTest } from "./run-fuzz-test.ts";

test("the same seed produces the same malformed frames", () => {
  const draw = () => {
    const random = new SeededRandom(5);
    return Array.from({ length: 600 }, (_, i) =>
      malformed(random, (["hello", "new", "open"] as const)[i % 3] ?? "new"),
    );
  };
  assert.deepEqual(draw(), draw());
});

test("a TLS server accepts the unmodified ClientHello", async () => {
  const server = createServer(certificates("server")).on("tlsClientError", () => {});
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const random = new SeededRandom(1);
  for (let count = 0; count < 10; count++) {
    const client = connect(port, "127.0.0.1", () => client.write(clientHello(random)));
    const [answer] = (await once(client, "data")) as [Buffer];
    // Expect a handshake record that starts with a ServerHello.
    assert.deepEqual([answer[0], answer[5]], [22, 2]);
    client.destroy();
  }
  server.close();
});

test("malformed input does not affect other clients or exhaust memory", { timeout: 120_000 }, async () => {
  const report = await runFuzzTest({ frames: 6000, seed: 3, maxResidentBytes: 400 * 2 ** 20 });
  assert.ok(report.frames >= 6000);
  assert.ok(report.answered > 0);
});
