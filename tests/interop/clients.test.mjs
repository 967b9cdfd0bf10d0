// Runs each client library's test program against a fresh server, through a proxy that the program controls.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { clients } from "./clients.mjs";
import { must, run } from "./lib/src/command.ts";
import { cliPackageIn, repoDir } from "./lib/src/paths.ts";
import { startProxy } from "./lib/src/proxy.ts";
import { against, isSelected, reportChecks, servers } from "./lib/src/suite.ts";
import { everythingProperties } from "./lib/src/write-everything.ts";

for (const client of clients.filter(({ name }) => isSelected(name))) {
  for (const kind of against) {
    test(`${client.title} against ${kind}`, async (t) => {
      await client.prepare();
      await using server = await servers[kind]({ config: { tickTime: 500 }, properties: everythingProperties });
      const proxy = await startProxy(server);
      try {
        const { file, args, env } = await client.command({
          address: `127.0.0.1:${proxy.port}`,
          controlPort: String(proxy.controlPort),
          direct: server.hostPort,
        });
        await reportChecks(t, await run(file, args, { env, timeoutMs: 120_000 }));
        assert.ok(!server.ended, `the server exited: ${server.output.slice(-600)}`);
      } finally {
        proxy.stop();
      }
    });
  }
}

const program = join(cliPackageIn(repoDir), "bin", "vivarium.js");

if (isSelected("java") && against.includes("apache")) {
  test("vivarium tenant add refuses Apache ZooKeeper, and changes nothing", async () => {
    await using server = await servers.apache();
    const add = await run(process.execPath, [program, "tenant", "add", "web", "--server", server.hostPort]);
    assert.match(add.stderr, /runs Apache ZooKeeper .* Nothing was changed/);
    assert.deepEqual([add.code, add.stdout], [1, ""]);
  });
}

for (const client of clients.filter(({ name }) => isSelected(name) && against.includes("vivarium"))) {
  const { tenantCommand } = client;
  if (tenantCommand === undefined) continue;
  test(`${client.title} as a tenant`, async (t) => {
    await client.prepare();
    const superDigest = `super:${hash("sha1", "super:secret", "base64")}`;
    await using server = await servers.vivarium({
      properties: { "DigestAuthenticationProvider.superDigest": superDigest },
    });
    const add = ["tenant", "add", "web", "--path", "/teams/web", "--znodes", "10", "--json"];
    const { stdout } = await must(process.execPath, [program, ...add, "--server", server.hostPort], {
      env: { ...process.env, VIVARIUM_AUTH: "super:secret" },
    });
    const { connectString, login } = JSON.parse(stdout);
    const { file, args } = await tenantCommand([connectString, login]);
    await reportChecks(t, await run(file, args, { timeoutMs: 120_000 }));
  });
}
