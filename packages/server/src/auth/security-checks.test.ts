// Security checks that the end-to-end server tests do not cover.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { sessionPassword } from "@vivarium/core/protocol";
import { SeededRandom, silentLogger, VirtualClock } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { parseConfig } from "../config/index.ts";
import { buildAuth } from "./build-auth.ts";
import { CredentialExpiry } from "./credential-expiry.ts";

function authWith(settings: Record<string, string> = {}) {
  const overrides = Object.entries({ dataDir: "/data", clientPort: "2181", ...settings }).map(([name, value]) => ({
    name,
    value,
  }));
  const environment = { clock: new VirtualClock(), random: new SeededRandom(1) };
  return buildAuth({ config: parseConfig({ overrides }).config, environment, logger: silentLogger });
}

async function fileWith(name: string, text: string): Promise<string> {
  const directory = createTempDirectory();
  await writeFile(join(directory, name), text);
  return join(directory, name);
}

test("schemes that are not enabled are not available", async () => {
  assert.equal((await authWith()).registry.provider("key"), undefined);
  const { registry } = await authWith({ "DigestAuthenticationProvider.enabled": "false" });
  assert.equal(registry.provider("digest"), undefined);
});

test("a short session secret is refused", async () => {
  const file = await fileWith("secret", `${"s".repeat(31)}\n`);
  await assert.rejects(authWith({ "session.secretFile": file }), /fewer than 32/);
});

test("session 0 has no valid password", async () => {
  const { sessionPasswords } = await authWith();
  assert.deepEqual(
    [0n, 1n].map((id) => sessionPasswords.verify(id, sessionPassword(id))),
    [false, true],
  );
});

test("a plug-in authenticates only if it sets isAuthenticated and returns a list of identities", async () => {
  const module = await fileWith(
    "plug-in.mjs",
    `export const createAuthProvider = () => ({
      scheme: "x", isAuthenticated: "no", authenticateAsync: async () => ({ ids: "bob" }),
      authenticate() {}, isValid() {}, matches() {}, userName() {},
    });`,
  );
  const { registry } = await authWith({ "authProvider.1": module });
  assert.equal(registry.provider("x")?.isAuthenticated, false);
  assert.equal(await registry.authenticateAsync("x", new Uint8Array(1), { remoteAddress: "10.0.0.1" }), undefined);
});

test("a connection ends when the first of its identities expires", async () => {
  const clock = new VirtualClock();
  let ended = 0;
  const expiry = new CredentialExpiry({ clock, onExpired: () => ended++ });
  const connection = {};
  for (const [id, lastsMs] of [
    ["admin", 1000],
    ["guest", 60_000],
  ] as const) {
    expiry.track(connection, { ids: [{ scheme: "token", id }], untilMs: clock.wallMs() + lastsMs });
  }
  await clock.run(999);
  assert.equal(ended, 0);
  await clock.run(1);
  assert.equal(ended, 1);
});
