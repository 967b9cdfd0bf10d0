// The curl examples of Apache's own README run in `npm run interop -- --only rest`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startGateway } from "../testing/gateway-fixture.ts";

test("responses have the formats of Apache's REST interface", async (t) => {
  const { send, server, gateway } = await startGateway(t);
  await server.seed({ "/a": "<&>", "/a/b": "" });
  const uri = `http://127.0.0.1:${gateway.port}/znodes/v1/a`;
  const children = await send("GET", "/znodes/v1/a?view=children");
  assert.deepEqual(await children.json(), { path: "/a", uri, child_uri_template: `${uri}/{child}`, children: ["b"] });

  const xml = await send("GET", "/znodes/v1/a?dataformat=utf8", { headers: { accept: "application/xml" } });
  assert.match(
    await xml.text(),
    /^<\?xml .*\?><stat><path>\/a<\/path><uri>.*<dataUtf8>&lt;&amp;&gt;<\/dataUtf8><czxid>\d+</,
  );
  assert.match(await (await send("GET", "/znodes/v1/a")).text(), /^{"path":"\/a",.*"data64":"PCY\+"/);
  const octets = { headers: { accept: "application/octet-stream" } };
  assert.equal(await (await send("GET", "/znodes/v1/a", octets)).text(), "<&>");
  assert.equal((await send("HEAD", "/znodes/v1/a", octets)).status, 204);
  assert.equal((await send("HEAD", "/znodes/v1/a")).status, 200);
});

test("a JSONP request gets JSON, which another site cannot load as a script", async (t) => {
  const { send } = await startGateway(t);
  for (const address of ["/znodes/v1/?callback=f", "/znodes/v1/?view=children", "/znodes/v1/none"]) {
    const response = await send("GET", address, { headers: { accept: "application/javascript" } });
    assert.deepEqual([response.headers.get("content-type"), (await response.text())[0]], ["application/json", "{"]);
  }
});

test("errors have the status codes of Apache's REST interface", async (t) => {
  const { send, server, loggedErrors } = await startGateway(t);
  await server.seed({ "/a": "", "/a/b": "" });
  const rows: [method: string, address: string, status: number][] = [
    ["GET", "/znodes/v1/none", 404],
    ["HEAD", "/znodes/v1/none", 404],
    ["PUT", "/znodes/v1/a?version=7", 412],
    ["PUT", "/znodes/v1/a?version=x", 400],
    ["DELETE", "/znodes/v1/a", 409],
    ["POST", "/znodes/v1/?name=a", 409],
    ["POST", "/znodes/v1/?name=c&op=destroy", 400],
    ["POST", "/znodes/v1/?name=c&ephemeral=true", 400],
    ["POST", "/znodes/v1/?name=c&session=none", 401],
    ["POST", "/sessions/v1/?op=create&expire=never", 400],
    ["PUT", "/sessions/v1/none", 404],
  ];
  for (const [method, address, status] of rows) {
    assert.equal((await send(method, address)).status, status, `${method} ${address}`);
  }
  assert.deepEqual(loggedErrors(), []);
});
