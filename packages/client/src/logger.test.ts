import assert from "node:assert/strict";
import { Console } from "node:console";
import { Writable } from "node:stream";
import { test } from "node:test";
import { fastify } from "fastify";
import { pino } from "pino";
import winston from "winston";
import type { ClientLogger } from "./index.ts";
import { startHarness } from "./testing/harness.ts";

function capture(): { stream: Writable; lines: string[] } {
  const lines: string[] = [];
  const stream = new Writable({
    write(chunk, _encoding, done) {
      lines.push(String(chunk));
      done();
    },
  });
  return { stream, lines };
}

const winstonLogger = (stream: Writable) =>
  winston.createLogger({ transports: [new winston.transports.Stream({ stream })] });

/** A logger with bunyan's interface: fields first, plain JSON, and no serializers by default. */
function bunyanStyle(stream: Writable): ClientLogger {
  const method = (level: string) => (fields: unknown, msg: unknown) =>
    stream.write(JSON.stringify({ level, ...(fields as object), msg }));
  const logger = { debug: method("debug"), info: method("info"), warn: method("warn"), fatal: method("fatal") };
  return Object.assign(logger, { child: () => logger });
}

// The return type checks that each library's logger is a valid `logger` option.
const jsonLoggers: [name: string, create: (stream: Writable) => ClientLogger, messageKey: string, errorKey: string][] =
  [
    ["pino", (stream) => pino(stream), "msg", "err"],
    ["a pino child", (stream) => pino(stream).child({ module: "zk" }), "msg", "err"],
    ["Fastify's logger", (stream) => fastify({ logger: { stream } }).log, "msg", "err"],
    ["winston", winstonLogger, "message", "error"],
    ["a winston child", (stream) => winstonLogger(stream).child({ module: "zk" }), "message", "error"],
    ["a bunyan-style logger", bunyanStyle, "msg", "err"],
  ];

for (const [name, create, messageKey, errorKey] of jsonLoggers) {
  test(`${name} logs every field of session events and of recipes`, async () => {
    const { stream, lines } = capture();
    const { zk, server, run } = await startHarness({ logger: create(stream) });
    server.last.close();
    await run(500);
    const error = Object.assign(new Error("outer", { cause: new Error("inner") }), { code: -4 });
    zk.environment.logger?.warn("Mutex at /100%done failed", {
      path: "/a",
      message: "m",
      level: "l",
      lateMs: 1.6,
      error,
    });
    await run(1);

    const [connected, suspended, , recipe] = lines.map((line) => JSON.parse(line));
    assert.deepEqual(
      [connected[messageKey], connected.sessionId, connected.server, connected.timeoutMs, connected.resumed],
      ["session connected", "0x100000000000001", "10.0.0.1:2181", 6000, false],
    );
    assert.match(suspended[errorKey].message, /ECONNRESET/);
    assert.deepEqual(
      [recipe[messageKey], recipe.path, recipe.messageField, recipe.levelField, recipe[errorKey].code],
      ["Mutex at /100%done failed", "/a", "m", "l", -4],
    );
    assert.equal(recipe.lateMs, 2);
    assert.match(recipe[errorKey].stack, /^Error: outer\n +at /);
    assert.match(JSON.stringify(recipe[errorKey]), /inner/);
  });
}

test("console logs every field, and does not treat the message as a format string", async () => {
  const { stream, lines } = capture();
  const { zk } = await startHarness({ logger: new Console(stream) });
  zk.environment.logger?.warn("Mutex at /100%done failed", { error: new Error("outer") });
  assert.match(lines[0] ?? "", /^session connected .*sessionId: '0x100000000000001'.*server: '10.0.0.1:2181'/s);
  assert.match(lines[1] ?? "", /^Mutex at \/100%done failed .*Error: outer/s);
});

const failures: [description: string, fail: () => unknown][] = [
  ["throws", () => assert.fail("disk full")],
  ["rejects", () => Promise.reject(new Error("disk full"))],
];
for (const [description, fail] of failures) {
  test(`a logger that ${description} causes one process warning and does not affect the session`, async (t) => {
    const emitWarning = t.mock.method(process, "emitWarning", () => undefined);
    const { server, run, eventTypes } = await startHarness({ logger: { debug: fail, info: fail, warn: fail } });
    server.last.close();
    await run(500);
    assert.deepEqual(eventTypes(), ["connected", "suspended", "connected"]);
    assert.equal(emitWarning.mock.callCount(), 1);
    assert.match(String(emitWarning.mock.calls[0]?.arguments[0]), /"session connected": disk full/);
  });
}
