import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "@vivarium/client";
import { formatTenant, TENANTS_PATH } from "@vivarium/core/protocol";
import { collectLogs } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import { createTempDirectory, escapeBackslashes } from "@vivarium/test-support";
import { cliCommand } from "../testing/cli-command.ts";
import { FakeTerminal } from "../testing/fake-terminal.ts";
import { startFullServer } from "./server/start-full-server.ts";

const digestOf = (user: string) => `${user}:${hash("sha1", `${user}:pw`, "base64")}`;

/** Starts a server with the tenants "web" and "idle", and connects a member of the first. */
async function start(t: TestContext, superuser = "super") {
  const text = `dataDir=${escapeBackslashes(createTempDirectory())}\nclientPort=0\nclientPortAddress=127.0.0.1
    admin.enableServer=true\nadmin.serverAddress=127.0.0.1\nadmin.serverPort=0
    DigestAuthenticationProvider.superDigest=${digestOf(superuser)}`;
  const server = await startFullServer({ config: parseConfig({ text }).config, logger: collectLogs().logger });
  const logIn = (user: string) =>
    connect(`127.0.0.1:${server.address.port}`, { auth: [{ scheme: "digest", auth: `${user}:pw` }] });
  await using zk = await logIn(superuser);
  await zk.create(TENANTS_PATH, "");
  for (const [name, limits] of [
    ["idle", {}],
    ["web", { rate: 100_000, znodes: 50 }],
  ] as const) {
    const members = [{ scheme: "digest", id: digestOf(name) }];
    await zk.create(`/${name}`, "12345");
    await zk.create(
      `${TENANTS_PATH}/${name}`,
      formatTenant({ name, path: `/${name}`, members, limits, isRemoved: false }),
    );
  }
  const member = await logIn("web");
  t.after(async () => {
    await member.close();
    await server.stop();
  });
  return { url: `http://127.0.0.1:${server.adminPort}`, member };
}

test("top sums the tenants of several servers, and says if one is missing", async (t) => {
  const [first, second, refusing] = [await start(t), await start(t), await start(t, "other")];
  const authFile = join(createTempDirectory(), "super.txt");
  writeFileSync(authFile, "super:pw");
  const top = async (...args: string[]) => {
    const terminal = new FakeTerminal();
    const code = await cliCommand("top")({ args: [...args, "--seconds", "0.2", "--auth-file", authFile], terminal });
    return { code, printed: terminal.printed, errors: terminal.errors };
  };
  const read = () => Promise.all([first, second].map(({ member }) => member.exists("/web")));

  await read();
  const idle = await top(first.url, second.url, refusing.url);
  assert.match(idle.printed, /\n +0 +0 +0 +100000 +1 +50 +5 +- +2 +web\n/);
  assert.match(idle.errors, /covers only 2 of 3 servers/);
  assert.equal(idle.code, 1);

  let busy: Awaited<ReturnType<typeof top>> | undefined;
  const sampled = top(first.url, second.url, first.url, "--json").then((result) => {
    busy = result;
  });
  while (busy === undefined) await Promise.race([read(), sampled]);
  const { paths, tenants } = JSON.parse(busy.printed);
  const web = tenants.find(({ name }: { name: string }) => name === "web");
  assert.deepEqual([busy.code, web.sessions, web.znodes, web.bytes], [0, 2, 1, 5]);
  // Paths are sampled on a busy server, whereas the requests of tenants are counted.
  assert.ok(Math.abs((paths[0]?.reads ?? 0) - web.requests) <= web.requests / 10);
  assert.ok(web.maxServerRequests <= web.requests && web.requests <= 2 * web.maxServerRequests);
});
