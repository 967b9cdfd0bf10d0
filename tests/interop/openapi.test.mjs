// Checks the gateway against its OpenAPI document, with a generated client and with Schemathesis. Schemathesis sends valid and
// invalid requests, singly and in sequences, and reports responses that the document does not allow. It skips the event
// streams, because they never end.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { freePort } from "@vivarium/test-support/processes";
import { collectLogs } from "../../packages/core/src/runtime/index.ts";
import { openGateway } from "../../packages/gateway/src/index.ts";
import { must, run } from "./lib/src/command.ts";
import { startGateway } from "./lib/src/gateway.ts";
import { npmEnvironment } from "./lib/src/npm.ts";
import { cached } from "./lib/src/paths.ts";
import { pipProgram } from "./lib/src/python.ts";
import { long, temporaryDir } from "./lib/src/suite.ts";
import { startVivarium } from "./lib/src/vivarium.ts";

const VERSION = "4.32.5";
const VALID_REQUEST_STATUSES = '"2xx", "3xx", 401, 403, 404, 409, 410, 412, 422, 429';

/**
 * The Schemathesis configuration. It allows error statuses for valid requests, because the node or session may be gone,
 * or two parameters may conflict. OpenAPI cannot express that, or which strings are valid cursors of a listing.
 */
const settings = `[checks.positive_data_acceptance]
expected-statuses = [${VALID_REQUEST_STATUSES}]
[checks.negative_data_rejection]
expected-statuses = ["4xx"]
[[operations]]
include-name = "GET /v1/children/{path}"
checks.positive_data_acceptance.expected-statuses = [400, ${VALID_REQUEST_STATUSES}]
`;

async function schemathesis() {
  const program = await pipProgram("schemathesis", VERSION);
  const config = join(cached("schemathesis"), "schemathesis.toml");
  writeFileSync(config, settings);
  return { program, config };
}

test("the gateway conforms to its OpenAPI document", async (t) => {
  const examples = long ? 200 : 10;
  const { program, config } = await schemathesis();
  const adminPort = await freePort();
  await using server = await startVivarium({
    config: { tickTime: 500, maxClientCnxns: 0, "admin.enableServer": true, "admin.serverPort": adminPort },
    properties: { "zookeeper.extendedTypesEnabled": true },
  });
  const gateway = await openGateway({
    connectString: server.hostPort,
    admin: `http://127.0.0.1:${adminPort}/commands`,
    port: 0,
    logger: collectLogs().logger,
    // Schemathesis opens hundreds of sessions, and would report the 503 at the limit as a server error.
    maxSessionsPerClient: 1000,
  });
  try {
    const limits = ["--max-examples", String(examples), "--seed", "1", "--exclude-path-regex", "/v1/events"];
    const args = ["--config-file", config, "run", `http://127.0.0.1:${gateway.port}/v1/openapi.json`, ...limits];
    const { code, stdout } = await run(program, args, {
      cwd: cached("schemathesis"),
      timeoutMs: (long ? 30 : 5) * 60_000,
    });
    assert.equal(code, 0, stdout.slice(-6000));
    t.diagnostic(`${/(\d+) generated/.exec(stdout)?.[1] ?? "0"} requests`);
  } finally {
    await gateway.close();
  }
});

/** Generates a client from the gateway's document with Hey API's generator, and returns its functions. */
async function generateClient({ base }) {
  const dir = temporaryDir();
  const config = join(dir, "openapi-ts.config.mjs");
  const output = { path: join(dir, "client"), module: { extension: ".ts" } };
  writeFileSync(config, `export default ${JSON.stringify({ input: `${base}/v1/openapi.json`, output })};`);
  await must(join(await npmEnvironment("openapi"), "node_modules/.bin/openapi-ts"), ["--file", config], { cwd: dir });
  const load = (file) => import(pathToFileURL(join(output.path, file)).href);
  (await load("client.gen.ts")).client.setConfig({ baseUrl: base, throwOnError: true });
  return load("sdk.gen.ts");
}

test("a generated client writes, reads and watches nodes", async (t) => {
  await using server = await startVivarium();
  await using gateway = await startGateway(server);
  const api = await generateClient(gateway);
  const asJson = { Accept: "application/json" };
  const binary = Buffer.from([0, 0xff, 0xfe, 10, 13]);

  for (const { path, bytes, json } of [
    { path: "app/db/url", bytes: Buffer.from('{"ä":1}\r\n'), json: { text: '{"ä":1}\r\n' } },
    { path: "app/keys/a b?#%2F+é", bytes: binary, json: { base64: binary.toString("base64") } },
  ]) {
    await t.test(path, async () => {
      await api.putNode({ path: { path }, query: { parents: "true" }, body: new Blob([bytes]) });
      const raw = await api.getNode({ path: { path } });
      assert.deepEqual(Buffer.from(await raw.data.bytes()), bytes);
      const { stat, ...node } = (await api.getNode({ path: { path }, headers: asJson })).data;
      assert.deepEqual([node, stat.version], [{ path: `/${path}`, ...json }, 0]);

      const headers = { "If-Match": raw.response.headers.get("ETag") };
      const update = () => api.putNode({ path: { path }, headers, body: new Blob(["new"]) });
      await update();
      await assert.rejects(update(), { status: 412, code: "BADVERSION" });
      await api.deleteNode({ path: { path } });
      await assert.rejects(api.getNode({ path: { path } }), { status: 404, code: "NONODE" });
    });
  }

  await t.test("the root, a sequential ephemeral node and events", async () => {
    const root = await api.listChildren({ path: { path: "" } });
    assert.deepEqual(root.data.children, [{ name: "app" }, { name: "zookeeper" }]);
    const app = { path: "app" };
    const { next } = (await api.watchNode({ path: app, query: { wait: 0, recursive: "true" } })).data;
    const stop = new AbortController();
    t.after(() => stop.abort());
    const { stream } = await api.watchNodes({ body: { paths: ["/app"] }, signal: stop.signal });
    assert.equal((await stream.next()).value.type, "ready");

    const { id } = (await api.openSession({ body: {} })).data;
    const { response } = await api.createSequentialNode({
      path: app,
      query: { prefix: "n-", kind: "ephemeral" },
      headers: { "Zookeeper-Session": id },
      body: new Blob([binary]),
    });
    const [event] = (await api.watchNode({ path: app, query: { wait: 60, recursive: "true", since: next } })).data
      .events;
    assert.equal(`/v1/nodes${event.path}`, response.headers.get("Location"));
    assert.equal(event.base64, binary.toString("base64"));
    assert.equal((await stream.next()).value.type, "childrenChanged");
  });
});
