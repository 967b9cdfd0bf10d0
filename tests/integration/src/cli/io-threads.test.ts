// Tests complete servers with I/O threads over real sockets. TEST_IO_THREADS=1 also runs the TLS tests on such threads.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect as connectPlainly, type Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { type ClientOptions, connect, fourLetterWord } from "@vivarium/client";
import { canSharePort, collectLogs, NodeNetwork, silentLogger } from "@vivarium/core/runtime";
import { loadConfig, type StartServerOptions, startServer } from "@vivarium/server/internal/startup";
import { create, createTempDirectory, getData, RawClient } from "@vivarium/test-support";
import { freePorts } from "@vivarium/test-support/processes";

type Settings = Readonly<Record<string, string | number | boolean>>;

const fromRoot = (path: string): string => join(import.meta.dirname, `../../../../${path}`);
const testdata = (name: string): string => fromRoot(`packages/server/src/tls/testdata/${name}`);
const tlsSettings = {
  secureClientPort: 0,
  secureClientPortAddress: "127.0.0.1",
  "ssl.keyStore.location": testdata("server.jks"),
  "ssl.keyStore.password": "changeit",
  "ssl.trustStore.location": testdata("ca.pem"),
};
const [caFile, bobFile] = [testdata("ca.pem"), testdata("bob.pem")];
const bob = { tls: { caFile, certFile: bobFile, keyFile: bobFile, serverName: "localhost" } };
const options = { timeout: 120_000 };

async function configOf(settings: Settings, file?: string) {
  const defaults = { ioThreads: 1, dataDir: createTempDirectory(), preAllocSize: 0, "4lw.commands.whitelist": "*" };
  const all = { ...defaults, ...(file === undefined && { clientPort: 0 }), ...settings };
  const overrides = Object.entries(all).map(([name, value]) => ({ name, value: String(value) }));
  return (await loadConfig({ file, overrides })).config;
}

async function serve(t: TestContext, settings: Settings, file?: string) {
  const { logger, records } = collectLogs({ level: "info" });
  const server = await startServer({ config: await configOf(settings, file), logger });
  t.after(() => server.stop());
  const logged = (pattern: RegExp) => records.filter(({ message }) => pattern.test(message));
  return { server, logged, port: server.address.port, securePort: server.secureAddress?.port ?? 0 };
}

async function clientOf(t: TestContext, port: number, clientOptions: ClientOptions = {}) {
  const client = await connect(`127.0.0.1:${port}`, { sessionTimeoutMs: 60_000, ...clientOptions });
  t.after(() => client.close());
  return client;
}

async function socketTo(t: TestContext, port: number): Promise<Socket> {
  const socket = connectPlainly(port, "127.0.0.1");
  t.after(() => socket.destroy());
  await once(socket, "connect");
  return socket.on("error", () => {}).resume();
}

async function until(t: TestContext, condition: () => boolean): Promise<void> {
  while (!condition()) {
    t.signal.throwIfAborted();
    await delay(1);
  }
}

async function rawSession(t: TestContext, port: number): Promise<RawClient> {
  const client = new RawClient(new NodeNetwork().connect({ host: "127.0.0.1", port }));
  t.after(() => client.connection.destroy());
  client.sendConnectRequest({ timeOut: 60_000 });
  await until(t, () => client.connectResponse !== undefined);
  return client;
}

for (const ioThreads of [0, 1]) {
  test(
    `with ${ioThreads} I/O threads, a unified port refuses a plaintext client above maxClientCnxns`,
    options,
    async (t) => {
      const { port } = await serve(t, { ...tlsSettings, "client.portUnification": true, maxClientCnxns: 1, ioThreads });
      const admitted = await clientOf(t, port);
      assert.equal(await fourLetterWord(`127.0.0.1:${port}`, "ruok").catch(() => ""), "");
      assert.deepEqual((await admitted.getChildren("/")).children, ["zookeeper"]);
    },
  );
}

test("an I/O thread authenticates TLS clients on both ports, and its log reaches the server's", options, async (t) => {
  const { port, securePort, logged } = await serve(t, { ...tlsSettings, "client.portUnification": true });
  const identities = async (to: number, clientOptions?: ClientOptions) =>
    (await (await clientOf(t, to, clientOptions)).whoAmI()).map(({ user }) => user);
  assert.deepEqual(await identities(securePort, bob), ["127.0.0.1", "CN=bob,O=Example,DC=org"]);
  assert.deepEqual(await identities(port, bob), ["127.0.0.1", "CN=bob,O=Example,DC=org"]);
  assert.deepEqual(await identities(port), ["127.0.0.1"]);
  assert.deepEqual(
    logged(/^TLS certificate$/).map(({ fields }) => fields["ioThread"]),
    [0],
  );

  const untrusted = { ...bob.tls, certFile: testdata("untrusted.pem"), keyFile: testdata("untrusted.pem") };
  assert.equal(await fourLetterWord(`127.0.0.1:${securePort}`, "ruok", { tls: untrusted }).catch(() => ""), "");
  await until(t, () => logged(/before its handshake/).length > 0);
  assert.match(String(logged(/before its handshake/)[0]?.fields["problem"]), /certificate is not trusted/);
});

test("connection and handshake limits apply to all I/O threads together", options, async (t) => {
  const timeouts = { "nio.sessionlessCnxnTimeout": 600_000, "ssl.handshakeDetectionTimeoutMillis": 600_000 };
  const limits = { ...timeouts, maxClientCnxns: 4, "netty.server.outstandingHandshake.limit": 3 };
  const { server, port, securePort, logged } = await serve(t, { ...tlsSettings, ...limits, ioThreads: 2 });
  assert.match(
    await fourLetterWord(`127.0.0.1:${port}`, "mntr"),
    canSharePort() ? /io_threads\t2$/m : /io_threads\t1$/m,
  );
  assert.equal(logged(/only one I\/O thread: more require Linux/).length, canSharePort() ? 0 : 1);
  const { stats, server: serving } = server.status();
  await until(t, () => serving?.listener.size === 0);

  await Promise.all(Array.from({ length: 12 }, () => socketTo(t, port)));
  await until(t, () => stats.connectionsRejected >= 8);
  assert.equal(serving?.listener.size, 4);
  assert.equal(stats.handshakesFailed, 0);
  await Promise.all(Array.from({ length: 12 }, () => socketTo(t, securePort)));
  await until(t, () => stats.handshakesFailed >= 9);
  assert.equal(serving?.listener.pendingHandshakes, 3);
});

test("clients that do not read are disconnected at the memory budget, and others are served", options, async (t) => {
  const { server, port } = await serve(t, { memoryLimit: 0, bufferMemoryLimit: 32 << 20 });
  const { budget } = server.status();
  const bystander = await clientOf(t, port);
  await bystander.create("/large", new Uint8Array(1_000_000));
  const sessions = await Promise.all(Array.from({ length: 40 }, () => rawSession(t, port)));
  for (const session of sessions) {
    session.connection.pause();
    session.sendBatch(...Array.from({ length: 50 }, () => getData("/large")));
  }
  await until(t, () => budget.shedCountOf("clients") > 0);
  for (const session of sessions) session.connection.destroy();
  await until(t, () => budget.usedBytesOf("clients") < 4 << 20);
  assert.equal((await bystander.getData("/large")).data?.length, 1_000_000);
});

test("a stopping server answers every committed write, and releases its port", options, async (t) => {
  const { server, port } = await serve(t, {});
  const { stats } = server.status();
  const client = await rawSession(t, port);
  const { tree } = server.server;
  const zxidBefore = tree.lastProcessedZxid;
  client.sendBatch(...Array.from({ length: 500 }, (_, i) => create(`/n${i}`)));
  await until(t, () => stats.received > 1);
  await server.stop();
  await until(t, () => client.isClosed);
  assert.ok(client.replies.length > 0);
  assert.equal(client.replies.length, tree.lastProcessedZxid - zxidBefore);
  await assert.rejects(socketTo(t, port), { code: "ECONNREFUSED" });
});

test("reconfig moves the client port of a member, and keeps its connections", options, async (t) => {
  const [quorumPort, electionPort, before = 0, after = 0] = await freePorts(4);
  const line = (port: number) => `server.1=127.0.0.1:${quorumPort}:${electionPort}:participant;127.0.0.1:${port}`;
  const dataDir = createTempDirectory();
  await writeFile(join(dataDir, "myid"), "1");
  await writeFile(join(dataDir, "zoo.cfg"), `${line(before)}\n`);
  const ensemble = { standaloneEnabled: false, reconfigEnabled: true, skipACL: "yes", initLimit: 10, syncLimit: 10 };
  const settings = { ...ensemble, dataDir, "admin.enableServer": false };
  const { server, logged } = await serve(t, settings, join(dataDir, "zoo.cfg"));
  await until(t, () => logged(/^serving clients/).length > 0);
  const client = await clientOf(t, before);
  await client.reconfig({ joining: line(after) });
  await until(t, () => server.address.port === after);
  assert.match(await fourLetterWord(`127.0.0.1:${after}`, "mntr"), /^zk_io_threads\t1$/m);
  await assert.rejects(socketTo(t, before), { code: "ECONNREFUSED" });
  await client.create("/served");
  await client.close();
});

test("a server with I/O threads fails to start with the same error as one without", options, async (t) => {
  const { port } = await serve(t, { ioThreads: 2 });
  const failureOf = async (settings: Settings, environment: StartServerOptions["environment"] = {}) => {
    const started = startServer({ config: await configOf(settings), logger: silentLogger, environment });
    const error: NodeJS.ErrnoException & { port?: number } = await started.then(
      (server) => server.stop().then(() => assert.fail("the server started")),
      (reason) => reason,
    );
    return { name: error.name, message: error.message, code: error.code, port: error.port };
  };
  for (const settings of [{ clientPort: port }, { ...tlsSettings, "ssl.keyStore.password": "wrong" }]) {
    assert.deepEqual(await failureOf({ ...settings, ioThreads: 2 }), await failureOf({ ...settings, ioThreads: 0 }));
  }
  assert.match((await failureOf({}, { network: new NodeNetwork() })).message, /^ioThreads: .* replaced network/);
});

/** Runs before the server in each of its threads. On SIGUSR2, the I/O thread throws. */
const CRASH_ON_SIGNAL = `
const channel = new BroadcastChannel("crash");
channel.unref();
if (require("node:worker_threads").isMainThread) process.on("SIGUSR2", () => channel.postMessage(null));
else channel.onmessage = () => { throw new Error("injected crash"); };`;

test("a crashed I/O thread stops the server with exit code 1, and acknowledged writes survive", options, async (t) => {
  const dataDir = createTempDirectory();
  await writeFile(join(dataDir, "crash.cjs"), CRASH_ON_SIGNAL);
  const command = ["--require", join(dataDir, "crash.cjs"), fromRoot("packages/cli/bin/vivarium.js"), "server"];
  const child = spawn(process.execPath, [...command, "--port", "0", "--data-dir", dataDir, "--set", "ioThreads=1"]);
  t.after(() => child.kill("SIGKILL"));
  const closed = once(child, "close");
  let [out, err] = ["", ""];
  child.stderr.on("data", (text) => (err += text));
  child.stdout.on("data", (text) => (out += text));
  const portOf = () => Number(/serves +127\.0\.0\.1:(\d+)\n/.exec(out)?.[1]);
  while (Number.isNaN(portOf())) await Promise.race([once(child.stdout, "data"), closed.then(() => assert.fail(err))]);
  const client = await rawSession(t, portOf());
  client.send(create("/kept"));
  await until(t, () => client.replies.length > 0);

  child.kill("SIGUSR2");
  assert.deepEqual(await closed, [1, null], err);
  assert.match(err, /ERROR +an I\/O thread failed.*injected crash/);
  const { port } = await serve(t, { dataDir, ioThreads: 0 });
  assert.notEqual(await (await clientOf(t, port)).exists("/kept"), null);
});

test("examples/io-threads.mjs serves its clients from an I/O thread", options, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [fromRoot("examples/io-threads.mjs"), "1", "0"]);
  assert.match(stdout, /^50 reads\n.*^zk_io_threads\t1$/ms);
});
