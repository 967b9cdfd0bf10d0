// Sends the curl examples from the README of Apache's REST interface to the gateway, in front of Apache and of
// Vivarium. Checks the status codes in its SPEC.txt and the fields that clients read. Then runs Apache's own REST
// clients.

import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must, needPrograms } from "./lib/command.mjs";
import { startGateway } from "./lib/gateway.mjs";
import { against, servers } from "./lib/suite.mjs";
import { runRestClients } from "./rest-clients.mjs";

const octets = ["-H", "Content-Type: application/octet-stream"];
const stat = "czxid mzxid ctime mtime version cversion aversion ephemeralOwner dataLength numChildren pzxid".split(" ");

/**
 * The examples run in order and depend on each other. `isValid` checks the body. SESSION stands for the last session ID
 * returned.
 */
const examples = [
  ...[
    { curlArgs: ["-d", "data1", ...octets, "/znodes/v1/?op=create&name=cluster1&dataformat=utf8"], status: 201 },
    { curlArgs: ["-d", "data2", ...octets, "/znodes/v1/cluster1?op=create&name=leader&dataformat=utf8"], status: 201 },
  ].map((example) => ({
    ...example,
    isValid: ({ path, uri }) => path.startsWith("/cluster1") && uri.startsWith("http://"),
  })),
  { curlArgs: ["/znodes/v1/"], status: 200, isValid: (node) => stat.every((name) => typeof node[name] === "number") },
  {
    curlArgs: ["/znodes/v1/?view=children"],
    status: 200,
    isValid: ({ children, child_uri_template: template }) =>
      children.includes("cluster1") && template.endsWith("/znodes/v1/{child}"),
  },
  {
    curlArgs: ["-H", "Accept: application/xml", "/znodes/v1/cluster1/leader"],
    status: 200,
    isValid: (text) =>
      text.includes("<stat><path>/cluster1/leader</path>") && text.includes("<data64>ZGF0YTI=</data64>"),
  },
  {
    curlArgs: ["/znodes/v1/cluster1/leader?dataformat=utf8"],
    status: 200,
    isValid: ({ dataUtf8, version }) => dataUtf8 === "data2" && version === 0,
  },
  {
    curlArgs: ["-T", "FILE", "/znodes/v1/cluster1/leader?dataformat=utf8"],
    status: 200,
    isValid: ({ version }) => version === 1,
  },
  { curlArgs: ["-T", "FILE", "/znodes/v1/cluster1/leader?version=0"], status: 412 },
  { curlArgs: ["-d", "", ...octets, "/znodes/v1/?op=create&name=cluster1"], status: 409 },
  { curlArgs: ["/znodes/v1/none"], status: 404, isValid: ({ request, message }) => Boolean(request && message) },
  {
    curlArgs: ["-d", "", ...octets, "/sessions/v1/?op=create&expire=10"],
    status: 201,
    isValid: ({ id }) => id.length === 36,
  },
  { curlArgs: ["-d", "", ...octets, "/znodes/v1/?op=create&name=e&ephemeral=true&session=SESSION"], status: 201 },
  { curlArgs: ["/znodes/v1/e"], status: 200, isValid: ({ ephemeralOwner }) => ephemeralOwner !== 0 },
  { curlArgs: ["-X", "PUT", ...octets, "/sessions/v1/SESSION"], status: 200 },
  { curlArgs: ["-X", "DELETE", ...octets, "/sessions/v1/SESSION"], status: 204 },
  { curlArgs: ["/znodes/v1/e"], status: 404 },
  { curlArgs: ["-d", "", ...octets, "/znodes/v1/?op=create&name=e&ephemeral=true&session=SESSION"], status: 401 },
  { curlArgs: ["-X", "DELETE", "/znodes/v1/cluster1"], status: 409 },
  { curlArgs: ["-X", "DELETE", "/znodes/v1/cluster1/leader"], status: 204 },
];

async function testExamples(t, base, file) {
  let session = "";
  for (const { curlArgs, status, isValid } of examples) {
    const args = curlArgs.map((arg) =>
      arg.replace(/^\//, `${base}/`).replace("FILE", file).replace("SESSION", session),
    );
    await t.test(`curl ${curlArgs.join(" ")}`, async () => {
      const { stdout } = await must("curl", ["-s", "-w", "\n%{http_code}", ...args]);
      const [, text, code] = /^(.*)\n(\d+)$/s.exec(stdout);
      const value = text.startsWith("{") ? JSON.parse(text) : text;
      session = value.id ?? session;
      assert.equal(Number(code), status, `expected status ${status}, got ${code}: ${text.slice(0, 300)}`);
      if (isValid !== undefined) assert.ok(isValid(value), `unexpected body: ${text.slice(0, 300)}`);
    });
  }
}

for (const kind of against) {
  test(`Apache's REST examples and clients through the gateway, against ${kind}`, async (t) => {
    await needPrograms(["curl"], ["curl"]);
    const server = await servers[kind]({ config: { tickTime: 500 } });
    const gateway = await startGateway(server);
    try {
      const file = join(server.dataDir, "data.txt");
      writeFileSync(file, "from a file");
      await testExamples(t, gateway.base, file);
      await runRestClients(t, { base: gateway.base, cwd: server.dataDir });
    } finally {
      await gateway.stop();
      await server.stop();
      rmSync(server.dataDir, { recursive: true, force: true });
    }
  });
}
