import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { errorOf, type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

async function startGatewayWithConsole(t: TestContext, isWritable: boolean): Promise<GatewayFixture> {
  const folder = createTempDirectory();
  writeFileSync(join(folder, "index.html"), "<p>page</p>");
  return startGateway(t, { console: { folder, isWritable } });
}

const sameOriginHeaders = ({ gateway }: GatewayFixture) => ({ origin: `http://127.0.0.1:${gateway.port}` });

test("the console is served with a strict Content Security Policy, and path traversal fails", async (t) => {
  const fixture = await startGatewayWithConsole(t, true);
  const page = await fixture.send("GET", "/");
  assert.equal(await page.text(), "<p>page</p>");
  assert.match(page.headers.get("content-security-policy") ?? "", /default-src 'none'; script-src 'self';/);
  assert.equal((await fixture.send("GET", "/console/../package.json")).status, 404);
  assert.equal((await fixture.send("GET", "/console/%2e%2e%2fpackage.json")).status, 404);
});

test("a read-only console cannot write, but other HTTP clients can", async (t) => {
  const fixture = await startGatewayWithConsole(t, false);
  const headers = sameOriginHeaders(fixture);
  assert.deepEqual(await errorOf(await fixture.send("PUT", "/v1/nodes/a", { headers, body: "1" })), {
    status: 403,
    code: "READONLY",
    type: "application/problem+json",
  });
  assert.equal((await fixture.send("PUT", "/v1/nodes/a", { body: "1" })).status, 201);
  assert.equal((await fixture.send("DELETE", "/v1/nodes/a", { headers })).status, 403);
  const signedIn = await fixture.send("POST", "/v1/sign-in", { headers, body: '{"user":"u","password":"p"}' });
  assert.equal(signedIn.status, 204);
  const events = await fixture.send("POST", "/v1/events", { headers, body: '{"paths":["/a"]}' });
  assert.equal(events.status, 200);
  await events.body?.cancel();
});

test("a signed-in user has the permissions of that identity until signing out", async (t) => {
  const fixture = await startGatewayWithConsole(t, true);
  const headers = sameOriginHeaders(fixture);
  const owner = { authorization: `Basic ${btoa("anna:secret")}` };
  await fixture.send("PUT", "/v1/nodes/own", { headers: owner, body: "mine" });
  const acl = JSON.stringify({ acl: [{ scheme: "auth", id: "", perms: "rwcda" }] });
  assert.equal((await fixture.send("PUT", "/v1/acl/own", { headers: owner, body: acl })).status, 204);

  const body = JSON.stringify({ user: "anna", password: "secret" });
  const signedIn = await fixture.send("POST", "/v1/sign-in", { headers, body });
  const setCookie = signedIn.headers.get("set-cookie") ?? "";
  assert.match(setCookie, /^vivarium-\d+=\S{40,}; Max-Age=\d+; HttpOnly; SameSite=Strict$/);
  const cookie = setCookie.replace(/;.*/, "");
  const signInStatus = async () =>
    (await (await fixture.send("GET", "/v1/sign-in", { headers: { cookie } })).json()) as object;
  assert.deepEqual(await signInStatus(), {
    user: "anna",
    certificate: null,
    isConnected: true,
    isWritable: true,
    ensembles: [],
  });
  assert.equal(await (await fixture.send("GET", "/v1/nodes/own", { headers: { cookie } })).text(), "mine");

  await fixture.send("DELETE", "/v1/sign-in", { headers: { ...headers, cookie } });
  assert.deepEqual(await signInStatus(), {
    user: null,
    certificate: null,
    isConnected: true,
    isWritable: true,
    ensembles: [],
  });
  assert.equal((await fixture.send("GET", "/v1/nodes/own", { headers: { cookie } })).status, 401);
});

test("the console serves the smallest accepted encoding, and only hashed files are immutable", async (t) => {
  const folder = createTempDirectory();
  for (const name of ["a.js", "a.js.gz", "a.js.br", "b-ABCD1234.js"]) writeFileSync(join(folder, name), "");
  const fixture = await startGateway(t, { console: { folder, isWritable: false } });
  const cases = [
    ["a.js", "gzip, br", "br", "no-cache"],
    ["a.js", "gzip", "gzip", "no-cache"],
    ["a.js", "identity", null, "no-cache"],
    ["b-ABCD1234.js", "gzip, br", null, "public, max-age=31536000, immutable"],
  ] as const;
  for (const [name, accepted, encoding, caching] of cases) {
    const { headers } = await fixture.send("HEAD", `/console/${name}`, { headers: { "accept-encoding": accepted } });
    assert.deepEqual([headers.get("content-encoding"), headers.get("cache-control")], [encoding, caching]);
  }
});
