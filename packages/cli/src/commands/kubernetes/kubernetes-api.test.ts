import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { KubernetesApi } from "./kubernetes-api.ts";

const pem = (name: string): URL => new URL(`../../../../server/src/tls/testdata/${name}.pem`, import.meta.url);

/** Starts an API server that answers with the status in the path, and returns a client that trusts `authority`. */
async function serve(t: TestContext, authority: string) {
  const requests: unknown[] = [];
  const identity = await readFile(pem("server"));
  const server = createServer({ key: identity, cert: identity }, async (request, response) => {
    const body = request.method === "PATCH" ? await json(request) : undefined;
    requests.push([request.headers.authorization, body]);
    response.writeHead(Number(request.url?.slice(1))).end('{"message":"the reason"}');
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const accountDirectory = createTempDirectory();
  await writeFile(join(accountDirectory, "token"), "the-token\n");
  await copyFile(pem(authority), join(accountDirectory, "ca.crt"));
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { requests, api: new KubernetesApi({ url, accountDirectory, timeoutMs: 60_000 }) };
}

test("a patch names the version that was read, and a conflict or a missing object is not an error", async (t) => {
  const { api, requests } = await serve(t, "ca");
  const seen = { metadata: { resourceVersion: "7" } };
  assert.equal(await api.compareAndSwap("/200", seen, { a: "1", b: null }), true);
  assert.deepEqual(requests, [["Bearer the-token", { ...seen, data: { a: "1", b: null } }]]);
  assert.equal(await api.compareAndSwap("/409", seen, {}), false);
  assert.equal(await api.get("/404"), undefined);
  await assert.rejects(api.compareAndSwap("/404", seen, {}), /HTTP 404/);
  await assert.rejects(api.get("/403"), /HTTP 403, the reason. Check the Role/);
});

test("the token is not sent to a server that the cluster's CA did not certify", async (t) => {
  const { api, requests } = await serve(t, "untrusted");
  await assert.rejects(api.get("/200"), /certificate/);
  assert.deepEqual(requests, []);
});
