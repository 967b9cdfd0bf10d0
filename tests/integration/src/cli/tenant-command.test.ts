// Manages tenants on an ensemble like that of docs/operations/tls.md: three servers with mTLS only, and a certificate superuser.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { CreateMode, connect, NoAuthError } from "@vivarium/client";
import { escapeBackslashes } from "@vivarium/test-support";
import { ProcessEnsemble, until } from "@vivarium/test-support/processes";
import { cliCommand } from "../../../../packages/cli/src/testing/cli-command.ts";
import { FakeTerminal } from "../../../../packages/cli/src/testing/fake-terminal.ts";

const testdata = (name: string) => join(import.meta.dirname, `../../../../packages/server/src/tls/testdata/${name}`);
const tlsOf = (name: string) => ({ caFile: testdata("ca.pem"), certFile: testdata(name), keyFile: testdata(name) });
const IDS = [1, 2, 3];

test("tenants are added, rotated under load and removed on a running TLS ensemble", { timeout: 300_000 }, async (t) => {
  const servers = await ProcessEnsemble.forTest(t, IDS, [
    "maxSessionTimeout=600000",
    "secureClientPortAddress=127.0.0.1",
    `ssl.keyStore.location=${escapeBackslashes(testdata("server.pem"))}`,
    `ssl.trustStore.location=${escapeBackslashes(testdata("ca.pem"))}`,
    "X509AuthenticationProvider.superUser=CN=bob,O=Example,DC=org",
  ]);
  const lines = IDS.map((id) => `server.${id}=${servers.line(id).replace(/;.*/, "")}`);
  for (const id of IDS) servers.writeConfig(id, [`secureClientPort=${servers.member(id).port}`, ...lines]);
  await Promise.all(IDS.map((id) => servers.start(id).waitForRole()));
  const addresses = IDS.map((id) => `127.0.0.1:${servers.member(id).port}`);

  const run = async (line: string, hosts = addresses.join()) => {
    const { caFile, certFile } = tlsOf("bob.pem");
    const options = ["--server", hosts, "--ca", caFile, "--cert", certFile, "--key", certFile, "--timeout", "60000"];
    const terminal = new FakeTerminal();
    const code = await cliCommand("tenant")({ args: [...line.split(" "), ...options, "--json"], terminal });
    return { code, err: terminal.errors, ...JSON.parse(terminal.printed || "{}") };
  };
  const tenant = async (line: string) => {
    const result = await run(line);
    assert.equal(result.code, 0, result.err);
    return result;
  };
  const open = async (hosts: string, auth: string) => {
    const options = { tls: tlsOf("server.pem"), sessionTimeoutMs: 600_000, renewSession: false, onSessionEvent() {} };
    const zk = await connect(hosts, { ...options, auth: [{ scheme: "digest", auth }] });
    t.after(() => zk.close());
    return zk;
  };
  const openOnEach = (login: string) => Promise.all(addresses.map((address) => open(`${address}/web`, login)));

  assert.match(
    (await run("add web", addresses[0])).err,
    /Server 2 is down, or its client port is unknown; add its address/,
  );
  const web = await tenant("add web --znodes 100");
  const billing = await tenant("add billing --path /teams/billing --rate 100");
  assert.equal(web.connectString, `${addresses.join()}/web`);
  const [oldClients, payer] = [await openOnEach(web.login), await open(billing.connectString, billing.login)];
  for (const zk of await openOnEach(billing.login)) await assert.rejects(zk.getData("/"), NoAuthError);

  await t.test("no call fails during a rotation, and list sums the servers", async () => {
    let [clients, isLoaded] = [oldClients, true];
    const load = Promise.all(
      IDS.map(async (_, index) => {
        while (isLoaded) {
          const zk = clients[index] ?? assert.fail();
          await zk.setData("/", "x");
          await zk.getData("/");
        }
      }),
    );
    const rotate = async () => {
      clients = await openOnEach((await tenant("set web --rotate")).login);
      await Promise.all([...oldClients, ...clients].map((zk) => zk.setData("/", "y")));
      return (await tenant("list web")).tenants;
    };
    const [[usage]] = await Promise.all([rotate().finally(() => (isLoaded = false)), load]);
    assert.deepEqual([usage.sessions, usage.znodes, usage.members.length], [6, 1, 2]);
    assert.ok(usage.requests >= 6, JSON.stringify(usage));
  });

  await t.test("remove frees a lock, and leaves other tenants alone", async () => {
    const holder = oldClients[2] ?? assert.fail();
    await holder.create("/lock", "", { mode: CreateMode.EPHEMERAL });
    await payer.setData("/", "before");
    await tenant("remove web");
    await using admin = await connect(addresses.join(), { tls: tlsOf("bob.pem") });
    assert.equal(await admin.exists("/web/lock"), null);
    await until("the sessions have ended", () => oldClients.every(({ state }) => state === "expired"));
    await payer.setData("/", "after");
  });

  await t.test("a member that is down is named, and stops only add", async () => {
    const { servers: views } = await tenant("list");
    const modes = await Promise.all(IDS.map((id) => servers.member(id).process?.waitForRole()));
    const down = views[modes.findIndex((mode) => mode !== "leader")].id;
    await servers.kill(down);
    const named = new RegExp(`Server ${down} `);
    for (const [line, code] of [
      ["add search", 1],
      ["add search --ignore members", 0],
      ["list", 1],
      ["set billing --rotate --grace 0", 0],
      ["remove search --delete-data", 0],
    ] as const) {
      const result = await run(line);
      assert.match(result.err, named, line);
      assert.equal(result.code, code, result.err);
    }
  });
});
