/** A test server without faults: clients, nodes, options. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ConnectionLossError, CreateMode, connect } from "@vivarium/client";
import { ConfigError } from "@vivarium/server/internal/config";
import { createTempDirectory } from "@vivarium/test-support";
import { pino } from "pino";
import { TestServer, type TestServerOptions } from "./index.ts";
import { serverTest } from "./node-test.ts";

const tempDirectory = createTempDirectory();

for (const time of ["real", "virtual"] as const) {
  const test = serverTest({ time });

  test(`${time} time: a client works against a server in the same process`, async ({ server, client }) => {
    await client.create("/a", "1");
    assert.equal((await client.getData("/a")).data?.toString(), "1");
    assert.deepEqual(server.dump(), { "/a": "1" });
  });

  test(`${time} time: users log in with their passwords`, async () => {
    const server = await TestServer.start({ time, users: { bob: 'se"cret' } });
    const client = await server.connect({ sasl: { user: "bob", password: 'se"cret' } });
    const names = (await client.whoAmI()).map(({ authScheme, user }) => `${authScheme}:${user}`);
    assert.deepEqual(names, ["ip:127.0.0.1", "sasl:bob"]);
    await server.stop();
  });

  test(`${time} time: seeded nodes are visible to dump and to clients`, async ({ server, client }) => {
    const bytes = Uint8Array.of(0xff, 0);
    await server.seed({ config: { "": "v1", "db/host": "localhost" }, "/flags": { raw: bytes, none: null } });
    const expected = {
      "/config": "v1",
      "/config/db": null,
      "/config/db/host": "localhost",
      "/flags": null,
      "/flags/none": null,
      "/flags/raw": bytes,
    };
    assert.deepEqual(server.dump(), expected);
    assert.deepEqual(server.dump("/config"), { "/db": null, "/db/host": "localhost" });
    assert.equal((await client.getData("/config/db/host")).data?.toString(), "localhost");
  });

  test(`${time} time: seed updates the given nodes and keeps the others`, async ({ server }) => {
    await server.seed({ "/a/b": "1", c: "1" });
    await server.seed({ a: { "": "2", b: null }, c: "2" });
    assert.deepEqual(server.dump(), { "/a": "2", "/a/b": "1", "/c": "2" });
    await server.seed({ d: "3" }, "/a/b");
    assert.deepEqual(server.dump("/a"), { "/b": "1", "/b/d": "3" });
  });

  test(`${time} time: seed accepts the output of dump`, async ({ server }) => {
    await server.seed({ a: { b: { c: "1" }, d: Uint8Array.of(200) } });
    const otherServer = await TestServer.start({ time });
    await otherServer.seed(server.dump());
    assert.deepEqual(otherServer.dump(), server.dump());
    await otherServer.stop();
  });

  test(`${time} time: node returns the data, Stat, ACL and children`, async ({ server, client }) => {
    const { stat } = await client.create("/a", "1");
    await client.create("/a/z");
    await client.create("/a/b");
    const node = server.node("/a");
    assert.deepEqual([node?.data, node?.children, node?.stat.czxid], ["1", ["b", "z"], stat.czxid]);
    assert.deepEqual(node?.acl, [{ perms: 31, id: { scheme: "world", id: "anyone" } }]);
    assert.equal(server.node("/no"), undefined);
    assert.deepEqual(server.node("/")?.children, ["a", "zookeeper"]);
  });

  test(`${time} time: chroots are isolated from each other`, async ({ server }) => {
    const [firstChroot, secondChroot] = [await server.chroot(), await server.chroot()];
    assert.notEqual(firstChroot, secondChroot);
    assert.match(firstChroot, /^\/test-1-[0-9a-f]{8}$/);
    const client = await server.connect({ chroot: firstChroot });
    await client.create("/a", "1");
    assert.deepEqual(server.dump(firstChroot), { "/a": "1" });
    assert.deepEqual(server.dump(secondChroot), {});
  });

  test(`${time} time: a test can create its own client`, async ({ server }) => {
    const client = await connect(server.connectString, server.clientOptions);
    await client.create("/mine");
    assert.deepEqual(Object.keys(server.dump()), ["/mine"]);
    await client.close();
  });
}

test("a connect string is enough in real time", async () => {
  const server = await TestServer.start();
  const client = await connect(server.connectString);
  await client.create("/a");
  await client.close();
  assert.equal(server.connectString, `127.0.0.1:${server.port}`);
  await server.stop();
});

test("settings reach the server", async () => {
  const server = await TestServer.start({ settings: { maxSessionTimeout: 7000, "jute.maxbuffer": 2000 } });
  const client = await server.connect({ sessionTimeoutMs: 60_000 });
  assert.equal(client.sessionTimeoutMs, 7000);
  await server.stop();
});

test("data in dataDir survives a stop", async () => {
  const options: TestServerOptions = { dataDir: join(tempDirectory, "data") };
  const first = await TestServer.start(options);
  await first.seed({ a: "kept" });
  await first.stop();
  const second = await TestServer.start(options);
  assert.deepEqual(second.dump(), { "/a": "kept" });
  await second.stop();
});

const invalidOptions: [why: string, options: TestServerOptions, error: RegExp][] = [
  ["a misspelt setting", { settings: { tickTim: 1 } }, /settings\["tickTim"\]: .*tickTime/],
  ["an invalid value", { settings: { tickTime: "soon" } }, /settings\["tickTime"\]: "soon" cannot be used/],
  ["a setting that the test server manages", { settings: { clientPort: 1 } }, /settings\["clientPort"\].*options/],
  ["virtual time on a real disk", { time: "virtual", dataDir: tempDirectory }, /remove dataDir/],
];
for (const [description, options, error] of invalidOptions) {
  test(`start rejects ${description}`, async () => {
    await assert.rejects(TestServer.start(options), error);
  });
}

test("an invalid setting causes a ConfigError", async () => {
  await assert.rejects(TestServer.start({ settings: { tickTim: 1 } }), ConfigError);
});

test("a port in use fails with EADDRINUSE", async () => {
  const server = await TestServer.start();
  await assert.rejects(TestServer.start({ port: server.port }), { code: "EADDRINUSE" });
  await server.stop();
});

test("dump throws for a missing node", async () => {
  const server = await TestServer.start();
  assert.throws(() => server.dump("/no"), /there is no node \/no/);
  await server.stop();
});

test("advance requires virtual time", async () => {
  const server = await TestServer.start();
  await assert.rejects(server.advance(5), /TestServer.start\(\{ time: "virtual" \}\)/);
  await server.stop();
});

test("with TLS and SASL users, each server has its own certificate, and faults and restarts still work", async (t) => {
  const server = await TestServer.start({ tls: true, users: { bob: "secret" } });
  const otherServer = await TestServer.start({ tls: true });
  t.after(() => Promise.all([server.stop(), otherServer.stop()]));
  await server.seed({ a: "1" });
  const client = await server.connect({ sasl: { user: "bob", password: "secret" }, resolveWrites: false });
  assert.equal((await client.whoAmI()).at(-1)?.user, "bob");
  server.dropNextReply("setData");
  await assert.rejects(client.setData("/a", "2"), ConnectionLossError);
  await server.restart();
  assert.equal((await client.getData("/a")).data?.toString(), "2");
  await (await connect(server.connectString, { tls: server.tls })).close();
  await assert.rejects(server.connect({ tls: otherServer.tls, connectTimeoutMs: 300 }), ConnectionLossError);
  await assert.rejects(TestServer.start({ tls: true, time: "virtual" }), /remove tls/);
});

for (const method of ["dump", "node", "leaks"] as const) {
  serverTest({ time: "real" })(`${method} shows all of a large multi or none of it`, async ({ server, client }) => {
    const size = 2100;
    const countNodes = {
      dump: () => Object.keys(server.dump()).length,
      node: () => (server.node("/")?.children.length ?? 0) - 1,
      leaks: () => server.leaks().ephemerals.length,
    }[method];
    const transaction = client.multi();
    for (let index = 0; index < size; index++) transaction.create(`/n${index}`, "", { mode: CreateMode.EPHEMERAL });
    const done = transaction.commit();
    while (countNodes() === 0) await setImmediate();
    assert.equal(countNodes(), size);
    await done;
  });
}

test("an application's logger receives the server's messages with their fields", async () => {
  const lines: string[] = [];
  const server = await TestServer.start({ logger: pino({}, { write: (line) => lines.push(line) }) });
  await server.stop();
  assert.match(lines.join(""), new RegExp(`${server.port}.*"msg":"serving clients"`));
});
