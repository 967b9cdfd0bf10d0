import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { AdminClient } from "./admin-client.ts";

const refusals = [
  [401, { error: "Auth info is missing" }, /401: Auth info is missing.*--auth-file.*create-a-superuser/],
  [421, { detail: "Add the name to http.allowedHosts." }, /421: Add the name to http\.allowedHosts/],
] as const;

test("a server that accepts the connection but never responds is reported as unreachable", async (t) => {
  const server = createServer(() => {}).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const admin = new AdminClient(`http://127.0.0.1:${port}`, { timeoutMs: 20 });
  await assert.rejects(admin.list(), /is unreachable: no response within 20 ms/);
});

for (const [status, body, expected] of refusals) {
  test(`a refusal with status ${status} is reported with the server's reason and what to do`, async (t) => {
    const server = createServer((_, response) => {
      response.writeHead(status, { connection: "close" }).end(JSON.stringify(body));
    }).listen(0, "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    await assert.rejects(new AdminClient(`http://127.0.0.1:${port}`).list(), expected);
  });
}
