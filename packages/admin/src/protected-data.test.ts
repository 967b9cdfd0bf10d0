// What the admin port reveals and changes under default settings, for callers other than the superuser.
import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { acl, connect } from "@vivarium/client";
import { digestId } from "@vivarium/client/internal";
import { CreateMode, formatTenant, TENANTS_PATH } from "@vivarium/core/protocol";
import { freePorts, until } from "@vivarium/test-support/processes";
import type { Caller } from "./authorize.ts";
import { startAdminFixture } from "./testing/admin-fixture.ts";

const ALICE = "digest alice:secret";
const SUPER = "digest super:test";
const STRANGERS = [undefined, "ip", "digest made:up"];
const ONLY_ALICE = [acl("digest", digestId("alice", "secret"), "cdrwa")];
const SUPERUSER = { "DigestAuthenticationProvider.superDigest": digestId("super", "test") };

async function start(t: TestContext, settings: Record<string, string> = {}) {
  const fixture = await startAdminFixture(t, { ...SUPERUSER, ...settings });
  const auth = [{ scheme: "digest", auth: "alice:secret" }];
  const alice = await connect(`127.0.0.1:${fixture.server.address.port}`, { auth });
  t.after(() => alice.close());
  const run = async (command: string, authorization: string | undefined, method = "GET") => {
    const headers = authorization === undefined ? {} : { authorization };
    const response = await fixture.request(`/commands/${command}`, { method, headers });
    return { status: response.status, text: await response.text() };
  };
  return { fixture, alice, run };
}

test("neither a made-up login nor the owner of the root can export or replace the tree", async (t) => {
  const { alice, run } = await start(t);
  const assertRefused = async (authorization: string) => {
    for (const command of ["GET snapshot", "GET files", "GET top", "POST restore", "POST shed", "POST close_session"]) {
      const [method, name = ""] = command.split(" ");
      const { status, text } = await run(name, authorization, method);
      assert.equal(status, 403, command);
      assert.match(text, /needs the superuser/);
    }
  };
  await assertRefused("digest made:up");
  await alice.setACL("/", ONLY_ALICE);
  await assertRefused(ALICE);
  assert.equal((await run("snapshot", SUPER)).status, 200);
});

test("history needs neither the superuser nor the snapshot command, and follows the ACLs", async (t) => {
  const { alice, run } = await start(t, { "admin.snapshot.enabled": "false" });
  await alice.create("/open", "public");
  await alice.create("/hers", "classified", { acl: ONLY_ALICE });
  for (const path of ["/later", "/deleted"]) {
    await alice.create(path, "classified");
    await alice.setACL(path, ONLY_ALICE);
  }
  await alice.delete("/deleted");
  for (const caller of STRANGERS) assert.match((await run("history?path=/open", caller)).text, /public/);
  for (const path of ["/hers", "/later", "/deleted"]) {
    for (const caller of [ALICE, SUPER]) assert.match((await run(`history?path=${path}`, caller)).text, /classified/);
    for (const caller of STRANGERS)
      assert.doesNotMatch((await run(`history?path=${path}`, caller)).text, /classified/, `${path} as ${caller}`);
  }
});

test("the history of a delete shows password hashes only to a caller that had ADMIN", async (t) => {
  const { alice, run } = await start(t);
  await alice.create("/shared", null, { acl: [...ONLY_ALICE, acl("world", "anyone", "r")] });
  await alice.delete("/shared");
  const lastAcl = async (caller?: string) =>
    JSON.parse((await run("history?path=/shared", caller)).text).changes.at(-1).acl;
  assert.equal((await lastAcl(ALICE))[0], `digest:${digestId("alice", "secret")}:cdrwa`);
  for (const caller of STRANGERS) assert.deepEqual(await lastAcl(caller), ["digest:alice:x:cdrwa", "world:anyone:r"]);
});

const testdata = (name: string) => join(import.meta.dirname, `../../server/src/tls/testdata/${name}`);
const TLS = {
  secureClientPort: "0",
  secureClientPortAddress: "127.0.0.1",
  "ssl.keyStore.location": testdata("server.pem"),
  "ssl.trustStore.location": testdata("ca.pem"),
};
const REMOTE = { address: "192.0.2.1" };
const EVERYWHERE = { "admin.serverAddress": "0.0.0.0" };

for (const [about, settings, caller, status] of [
  ["a remote caller, if both ports have the same address", {}, REMOTE, 200],
  ["a remote caller, if only the client port is on loopback", EVERYWHERE, REMOTE, 403],
  ["a local caller, if only the client port is on loopback", EVERYWHERE, {}, 200],
  ["a request for an unknown host name", {}, { unknownHost: "evil.example" }, 403],
  ["any caller, if clients need a certificate", { ...TLS, clientPort: undefined }, {}, 403],
  ["any caller, if clients need only TLS", { ...TLS, clientPort: undefined, "ssl.clientAuth": "none" }, {}, 200],
] as const) {
  test(`history on the admin port answers ${status} to ${about}, and always serves the superuser`, async (t) => {
    const { admin } = await startAdminFixture(t, { ...SUPERUSER, ...settings });
    const statusFor = async (auth: string) => {
      const credentials = { scheme: "digest", auth };
      const from: Caller = { via: "admin port", address: "127.0.0.1", certificate: null, credentials, ...caller };
      const query = new URLSearchParams({ path: "/" });
      const response = await admin.commands?.run({ name: "history", method: "GET", query, caller: from });
      return response?.status;
    };
    // A new server has no log to read, so only the authorization is compared.
    assert.deepEqual(
      [(await statusFor("made:up")) === 403, (await statusFor("super:test")) === 403],
      [status === 403, false],
    );
  });
}

test("history on the admin port needs the superuser once a reconfig has closed the plaintext port", async (t) => {
  const [quorum, election, plain, secure] = await freePorts(4);
  const line = `127.0.0.1:${quorum}:${election}`;
  const member = { "server.1": `${line};127.0.0.1:${plain}`, initLimit: "10", syncLimit: "5" };
  const reconfig = { reconfigEnabled: "true", standaloneEnabled: "false" };
  const ports = { clientPort: undefined, secureClientPort: undefined };
  const { request, server } = await startAdminFixture(t, { ...SUPERUSER, ...TLS, ...member, ...reconfig, ...ports });
  await using zk = await connect(`127.0.0.1:${plain}`, { auth: [{ scheme: "digest", auth: "super:test" }] });
  assert.equal((await request("/commands/history?path=/")).status, 200);
  await zk.reconfig({ joining: `server.1=${line};;127.0.0.1:${secure}` });
  await until("the TLS port to open", () => server.secureAddress !== null);
  assert.equal((await request("/commands/history?path=/")).status, 403);
});

test("dump, wchc and wchp hide the names that the caller may not list", async (t) => {
  const { alice, run } = await start(t);
  await alice.create("/hers", "", { acl: ONLY_ALICE });
  await alice.create("/hers/classified-parent");
  for (const path of ["/public", "/hers/classified-child", "/hers/classified-parent/child"]) {
    await alice.create(path, "", { mode: CreateMode.EPHEMERAL });
    await alice.exists(path, { watch: () => {} });
  }
  for (const path of ["/missing/public", "/hers/classified-missing/child"])
    await alice.exists(path, { watch: () => {} });
  for (const [command, open, hidden] of [
    ["dump", 1, 2],
    ["wchc", 2, 3],
    ["wchp", 2, 3],
  ] as const) {
    const count = async (caller: string | undefined) => {
      const { text } = await run(command, caller);
      return ["public", "classified", "(hidden "].map((word) => text.split(word).length - 1);
    };
    for (const caller of [...STRANGERS, "Basic YTpi"])
      assert.deepEqual(await count(caller), [open, 0, hidden], command);
    for (const caller of [ALICE, SUPER]) assert.deepEqual(await count(caller), [open, hidden, 0], command);
  }
});

for (const [about, settings, statuses] of [
  ["only the superuser, if passwords are computed", { "session.passwords": "computed" }, [401, 403, 403, 200]],
  ["only the superuser, if computed passwords are accepted", { "session.passwords": "both" }, [401, 403, 403, 200]],
  ["every caller, if passwords are secret", {}, [200, 200, 200, 200]],
  [
    "every caller, if a four-letter word shows them too",
    { "session.passwords": "computed", "4lw.commands.whitelist": "cons" },
    [200, 200, 200, 200],
  ],
] as const) {
  test(`the admin port shows session IDs to ${about}`, async (t) => {
    const { run } = await start(t, settings);
    for (const command of ["cons", "connections", "dump", "wchc", "wchp"]) {
      const responses = await Promise.all([...STRANGERS, SUPER].map((caller) => run(command, caller)));
      assert.deepEqual(
        responses.map(({ status }) => status),
        statuses,
        command,
      );
    }
    assert.equal((await run("stat", undefined)).status, 200);
  });
}

test("dump and history follow the roles", async (t) => {
  const { alice, run } = await start(t);
  await alice.create("/hers");
  await alice.create("/hers/classified", "", { mode: CreateMode.EPHEMERAL });
  await alice.addAuth("digest", "super:test");
  await alice.create("/zookeeper/roles", JSON.stringify({ all: { members: ["world:anyone"], paths: { "/": "r" } } }));
  assert.doesNotMatch((await run("dump", ALICE)).text, /classified/);
  assert.equal((await run("history?path=/hers", ALICE)).status, 403);
});

/** Makes /hers a tenant of alice, with an ephemeral node. Returns a client of the superuser. */
async function addTenant(t: TestContext, { fixture, alice }: Awaited<ReturnType<typeof start>>) {
  const auth = [{ scheme: "digest", auth: "super:test" }];
  const root = await connect(`127.0.0.1:${fixture.server.address.port}`, { auth });
  t.after(() => root.close());
  const members = [{ scheme: "digest", id: digestId("alice", "secret") }];
  await root.create(TENANTS_PATH);
  await root.create("/hers");
  const tenant = { name: "hers", path: "/hers", members, limits: {}, isRemoved: false };
  await root.create(`${TENANTS_PATH}/hers`, formatTenant(tenant));
  await alice.create("/hers/classified", "classified", { mode: CreateMode.EPHEMERAL });
  return root;
}

for (const skipACL of ["false", "true"]) {
  test(`dump and history keep to a tenant's boundary, also after its deletion, with skipACL=${skipACL}`, async (t) => {
    const started = await start(t, { skipACL });
    const { alice, run } = started;
    await alice.create("/open", "public");
    const root = await addTenant(t, started);
    const HISTORY = "history?path=/hers/classified";
    for (const caller of [ALICE, SUPER]) {
      assert.match((await run("dump", caller)).text, /classified/);
      assert.match((await run(HISTORY, caller)).text, /created/);
    }
    assert.doesNotMatch((await run("dump", "digest made:up")).text, /classified/);
    assert.equal((await run(`history?path=${TENANTS_PATH}/hers`, ALICE)).status, 403);
    assert.equal((await run(HISTORY, "digest made:up")).status, 403);
    await alice.delete("/hers/classified");
    assert.equal((await run(HISTORY, "digest made:up")).status, 403);

    await root.delete(`${TENANTS_PATH}/hers`);
    assert.doesNotMatch((await run(HISTORY, "digest made:up")).text, /created/);
    assert.match((await run(HISTORY, SUPER)).text, /created/);
    assert.match((await run("history?path=/open", "digest made:up")).text, /public/);
  });
}

test("an administrator who is not the superuser gets no command that shows or replaces a tenant's data", async (t) => {
  const started = await start(t, { "admin.trustRootAcl": "true" });
  const { alice, run } = started;
  await alice.setACL("/", ONLY_ALICE);
  assert.equal((await run("snapshot", ALICE)).status, 200);
  await alice.create("/open", "public");
  const root = await addTenant(t, started);
  // A client could not use this name of the server, so only an administrator gets the history.
  const credentials = { scheme: "digest", auth: "alice:secret" };
  const caller: Caller = {
    via: "admin port",
    address: "::1",
    certificate: null,
    credentials,
    unknownHost: "a.example",
  };
  for (const [path, isRefused] of Object.entries({ "/open": false, [`${TENANTS_PATH}/hers`]: true })) {
    const query = new URLSearchParams({ path });
    const history = await started.fixture.admin.commands?.run({ name: "history", method: "GET", query, caller });
    assert.equal(history?.status === 403, isRefused, path);
  }
  for (const command of ["GET snapshot", "GET files", "GET top", "POST restore"]) {
    const [method, name = ""] = command.split(" ");
    assert.match((await run(name, ALICE, method)).text, /data of tenants/, command);
  }
  assert.equal((await run("close_session?id=0x1", ALICE, "POST")).status, 404);

  // Only the logs still hold the data of a deleted tenant.
  await root.delete(`${TENANTS_PATH}/hers`);
  assert.equal((await run("top?seconds=0.001", ALICE)).status, 200);
  assert.doesNotMatch((await run("snapshot", ALICE)).text, /data of tenants/);
  assert.match((await run("files", ALICE)).text, /data of tenants/);
  await root.delete(TENANTS_PATH);
  assert.equal((await run("files", ALICE)).status, 200);
});
