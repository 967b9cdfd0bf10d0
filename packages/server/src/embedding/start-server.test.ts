import assert from "node:assert/strict";
import { Console } from "node:console";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import { test } from "node:test";
import { inspect } from "node:util";
import { connect } from "@vivarium/client";
import { createTempDirectory } from "@vivarium/test-support";
import { pino } from "pino";
import winston from "winston";
import { ConfigError, loadConfig, type ServerLogger, StorageError, startServer } from "../index.ts";

const directory = createTempDirectory();
let servers = 0;

async function configWith(settings: Record<string, string> = {}) {
  const overrides = { clientPort: 0, dataDir: join(directory, String(++servers)), ...settings };
  return (await loadConfig({ overrides })).config;
}

test("a server without a logger serves clients, and has no role once it has stopped", async (t) => {
  const server = await startServer({ config: await configWith() });
  t.after(() => server.stop());
  assert.deepEqual(server.status(), { serverId: 0, role: "standalone" });
  assert.equal(server.secureAddress, null);
  const zk = await connect(`${server.address.host}:${server.address.port}`);
  await zk.create("/a", "x");
  await zk.close();
  await server.stop();
  await server.stopped;
  assert.deepEqual(server.status(), { serverId: 0, role: null });
});

const LOGGERS: [string, (stream: Writable) => ServerLogger, RegExp][] = [
  ["console", (stream) => new Console(stream), /^\w[^{]+ \{\s+\w+: /],
  ["pino", (stream) => pino({ base: null, timestamp: false }, stream), /^\{"level":30,"\w+":.*,"msg":"\w/],
  [
    "winston",
    (stream) => winston.createLogger({ transports: [new winston.transports.Stream({ stream })] }),
    /^(?=.*"level":"info")(?=.*"message":"\w)(.*?":){3}/,
  ],
];

for (const [name, createLogger, lineWithFields] of LOGGERS) {
  test(`${name} receives the server's messages with their fields`, async () => {
    const lines: string[] = [];
    const stream = new Writable({
      write(line, _encoding, done) {
        lines.push(String(line));
        done();
      },
    });
    const server = await startServer({ config: await configWith(), logger: createLogger(stream) });
    await server.stop();
    assert.ok(
      lines.some((line) => lineWithFields.test(line)),
      lines.join(""),
    );
  });
}

test("a logger that throws causes one warning, and does not stop the server", async (t) => {
  const emitWarning = t.mock.method(process, "emitWarning", () => {});
  const fail = () => assert.fail("the log is full");
  const logger = { debug: fail, info: fail, warn: fail, error: fail };
  const server = await startServer({ config: await configWith(), logger });
  await server.stop();
  await server.stopped;
  assert.equal(emitWarning.mock.callCount(), 1);
  assert.match(String(emitWarning.mock.calls[0]?.arguments[0]), /server's logger failed .*the log is full/);
});

test("the exported error classes match what the server throws", async () => {
  await assert.rejects(
    configWith({ tickTime: "soon" }),
    (error) => error instanceof ConfigError && error.problems.some(({ key }) => key === "tickTime"),
  );
  const file = join(directory, "not-a-directory");
  writeFileSync(file, "");
  await assert.rejects(
    startServer({ config: await configWith({ dataDir: file }) }),
    (error) => error instanceof StorageError && error.file.startsWith(file),
  );
});

const MISTAKES: [string, (config: object) => object, RegExp][] = [
  [
    "a changed copy of the configuration",
    (config) => ({ config: { ...config, clientPort: 1 } }),
    /loadConfig returned/,
  ],
  ["no configuration", () => ({}), /loadConfig returned/],
  ["an internal option", (config) => ({ config, environment: {} }), /no option "environment"/],
  ["a logger without methods", (config) => ({ config, logger: {} }), /no method "error"/],
];

for (const [name, optionsFor, message] of MISTAKES) {
  test(`startServer rejects ${name}`, async () => {
    const options = optionsFor(await configWith());
    await assert.rejects(startServer(options as never), { name: "TypeError", message });
  });
}

test("loadConfig rejects a setting that is passed as an option", async () => {
  await assert.rejects(loadConfig({ clientPort: 1 } as never), { name: "TypeError", message: /"clientPort"/ });
});

for (const overrides of [
  [{ name: "clientPort", value: "1" }],
  "clientPort=1",
  null,
  new Map(),
  { dataDir: undefined },
  { dataDir: [] },
]) {
  test(`loadConfig rejects the overrides ${inspect(overrides)}`, async () => {
    await assert.rejects(loadConfig({ overrides } as never), { name: "TypeError", message: /^overrides.* must be/ });
  });
}

test("loadConfig needs no options", async () => {
  assert.deepEqual((await loadConfig()).warnings, []);
});

const COMMAND_ONLY_SETTINGS = {
  "admin.enableServer": true,
  "metricsProvider.className": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
  "otlp.endpoint": "http://127.0.0.1:4318",
  "gateway.port": 9998,
  "archive.folder": "/backups",
};

for (const [name, value] of Object.entries(COMMAND_ONLY_SETTINGS)) {
  test(`loadConfig warns that an embedded server ignores ${name}`, async () => {
    const { warnings } = await loadConfig({ overrides: { [name]: value } });
    assert.ok(warnings.some(({ key, message }) => key === name && message.includes("startServer does not start")));
  });
}

test("a server without a logger reports its failure as a process warning", async (t) => {
  const emitWarning = t.mock.method(process, "emitWarning", () => {});
  const config = await configWith();
  const server = await startServer({ config });
  t.after(() => server.stop());
  // The first session cannot be logged.
  rmSync(join(config.dataLogDir, "version-2"), { recursive: true });
  const failed = new AbortController();
  const connecting = assert.rejects(connect(`127.0.0.1:${server.address.port}`, { signal: failed.signal }));
  await assert.rejects(server.stopped, StorageError);
  failed.abort();
  await connecting;
  assert.match(String(emitWarning.mock.calls[0]?.arguments[0]), /server has stopped: .*version-2/);
});
