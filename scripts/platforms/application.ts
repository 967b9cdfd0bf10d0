// The tests of an application. checks.ts copies this file into a project with the installed packages, and runs it with
// each platform's test runner. SECURE_PORT belongs to a server on the host that requires TLS 1.2 and a client certificate.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import {
  CreateMode,
  connect,
  fourLetterWord,
  gzip,
  json,
  type TlsOptions,
  text,
  type ZooKeeper,
} from "@vivarium/client";
import { LeaderLatch, Mutex, Queue } from "@vivarium/recipes";
import { NodeMemoryGauge } from "@vivarium/server/internal/memory";
import { TestServer, type TestServerOptions } from "@vivarium/testkit";
import { serverTest } from "@vivarium/testkit/node-test";

const { RUNTIME, SECURE_PORT, CERTIFICATES = "" } = process.env;
const SECURE = `127.0.0.1:${SECURE_PORT}`;
const pem = (name: string) => join(CERTIFICATES, `${name}.pem`);
const MUTUAL_TLS = { caFile: pem("ca"), certFile: pem("bob"), keyFile: pem("bob") };

function testWithServer(title: string, options: TestServerOptions, body: (server: TestServer) => Promise<void>): void {
  test(title, async () => {
    await using server = await TestServer.start(options);
    await body(server);
  });
}

/**
 * Sends more than the socket buffers hold, on two connections at once. Both sides reuse their buffers, so the data is
 * corrupted if the runtime reads or fills one later than Node.js does.
 */
async function exchangeValues(connectClient: () => Promise<ZooKeeper>): Promise<void> {
  const exchange = async (name: string) => {
    const zk = await connectClient();
    const values = Array.from({ length: 60 }, (_, i) => Buffer.alloc(i % 6 === 0 ? 800_000 : 300 * i, `${name}${i}`));
    const created = [];
    for (const [i, value] of values.entries()) {
      created.push(zk.create(`/${name}${i}`, value));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await Promise.all(created);
    await Promise.all(
      values.map(async (value, i) => assert.ok((await zk.getData(`/${name}${i}`)).data?.equals(value))),
    );
    assert.equal(zk.counters.connects, 1);
    await zk.close();
  };
  await Promise.all(["a", "b"].map(exchange));
}

serverTest()("the fixtures provide a server and a client", async ({ server, client }) => {
  await client.create("/greeting", "hello");
  assert.deepEqual(server.dump(), { "/greeting": "hello" });
});

for (const tls of [false, true])
  testWithServer(`large values arrive intact with tls: ${tls}`, { tls }, (server) =>
    exchangeValues(() => server.connect()),
  );

test("large values arrive intact with mutual TLS", () => exchangeValues(() => connect(SECURE, { tls: MUTUAL_TLS })));

const REJECTED_SERVERS: [problem: string, options: TlsOptions][] = [
  ["another CA", { caFile: pem("untrusted") }],
  ["another name", { serverName: "elsewhere.example" }],
  ["an older protocol than minVersion", { minVersion: "TLSv1.3" }],
];
for (const [problem, options] of REJECTED_SERVERS) {
  test(`the client rejects a server with ${problem}`, async () => {
    const ask = (tls: TlsOptions) => fourLetterWord(SECURE, "srvr", { tls, timeoutMs: 60_000 });
    assert.match(await ask(MUTUAL_TLS), /Mode: standalone/);
    await assert.rejects(ask({ ...MUTUAL_TLS, ...options }));
  });
}

for (const [source, asTlsOptions] of Object.entries<(options: TlsOptions) => TlsOptions>({
  tls: (options) => options,
  "tls.configure": (options) => ({ configure: async () => options }),
})) {
  test(`the options in ${source} take effect, and one that the runtime might ignore is refused`, async () => {
    const ask = (options: TlsOptions) =>
      fourLetterWord(SECURE, "srvr", { tls: asTlsOptions(options), timeoutMs: 60_000 });
    const read = (name: string) => readFileSync(pem(name), "utf8");
    const options = { ca: read("ca"), cert: read("bob"), key: read("bob") };
    const withCrl = { ...options, crl: read("crl") };
    assert.match(await ask(options), /Mode: standalone/);
    if (RUNTIME === "Node.js") assert.match(await ask(withCrl), /Mode: standalone/);
    else await assert.rejects(ask(withCrl), new RegExp(`crl is not supported on ${RUNTIME}`));
  });
}

testWithServer("SASL accepts only the right password", { users: { alice: "right" } }, async (server) => {
  for (const mechanism of ["DIGEST-MD5", "SCRAM-SHA-256"] as const) {
    await server.connect({ sasl: { mechanism, user: "alice", password: "right" } });
    await assert.rejects(server.connect({ sasl: { mechanism, user: "alice", password: "wrong" } }));
  }
});

testWithServer("a watch fires in the context of its caller, and codecs work", {}, async (server) => {
  const [zk, storage, codec] = [await server.connect(), new AsyncLocalStorage(), gzip(json())];
  const context = new Promise((resolve) => {
    storage.run("caller", () => zk.exists("/watched", { watch: () => resolve(storage.getStore()) }));
  });
  await zk.create("/watched", { text: "café" }, { codec });
  assert.equal(await context, "caller");
  assert.deepEqual((await zk.getData("/watched", { codec })).data, { text: "café" });
});

testWithServer("a lock passes to the next contender when its session expires", {}, async (server) => {
  const [first, second] = [await server.connect(), await server.connect()];
  const { signal } = await new Mutex(first, "/lock").acquire();
  const [aborted, waiting] = [once(signal, "abort"), new Mutex(second, "/lock").acquire()];
  await server.expireSession(first);
  await Promise.all([aborted, waiting]);
});

testWithServer(
  "recipes survive a lost reply and a crash with a data directory",
  { dataDir: "kept" },
  async (server) => {
    const zk = await server.connect();
    const [latch, queue] = [new LeaderLatch(zk, "/leader"), new Queue(zk, "/jobs", { codec: text })];
    await latch.start();
    await queue.put("job");
    server.dropNextReply("create");
    await zk.create("/once");
    await server.kill();
    await server.restart();
    assert.equal((await queue.take()).value, "job");
    await latch.waitForLeadership();
    await latch.close();
  },
);

testWithServer("a session expires in virtual time", { time: "virtual" }, async (server) => {
  const zk = await server.connect({ sessionTimeoutMs: 10_000 });
  await zk.create("/ephemeral", null, { mode: CreateMode.EPHEMERAL });
  server.pause();
  await server.advance(20_000);
  assert.deepEqual(server.dump(), {});
});

if (RUNTIME === "Bun") {
  testWithServer("stallGuard is refused", {}, (server) =>
    assert.rejects(server.connect({ stallGuard: true }), /stallGuard: not supported on Bun/),
  );
} else {
  const CALLBACKS: Record<string, (callback: () => void) => unknown> = {
    "a timer": (callback) => setTimeout(callback, 1),
    "an immediate": (callback) => setImmediate(callback),
    "a promise continuation": (callback) => Promise.resolve().then(callback),
  };
  for (const [kind, schedule] of Object.entries(CALLBACKS)) {
    testWithServer(`after a pause, stallGuard aborts a lock before ${kind} runs`, {}, async (server) => {
      const zk = await server.connect({ stallGuard: true, sessionTimeoutMs: 4000, connectTimeoutMs: 120_000 });
      const { signal } = await new Mutex(zk, "/lock").acquire();
      assert.equal(signal.aborted, false);
      const wasAborted = await new Promise((resolve) => {
        schedule(() => resolve(signal.aborted));
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4100);
      });
      assert.equal(wasAborted, true);
    });
  }
}

test("the server's heap limit does not depend on its use, and a forced collection does not throw", () => {
  const gauge = new NodeMemoryGauge();
  const limitBytes = gauge.heapBytes;
  const objects = Array.from({ length: 2_000_000 }, (_, index) => ({ index }));
  assert.equal(gauge.heapBytes, limitBytes, `with ${objects.length} more objects`);
  gauge.collector?.collect();
});

// checks.ts looks for this, because a runner that finds no tests can exit with 0.
test("the runner reaches the end", () => console.log("the last test has run"));
