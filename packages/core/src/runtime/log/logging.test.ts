import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "../virtual-clock.ts";
import { collectLogs } from "./collect-logs.ts";
import { jsonFormat, textFormat } from "./line-format.ts";
import { LogThrottle } from "./log-throttle.ts";
import { createLogger, type LogLevel, type LogRecord, logLevels, silentLogger } from "./logger.ts";

const record = (fields: LogRecord["fields"], message = "fsync was slow"): LogRecord => {
  return { timeMs: Date.UTC(2026, 10, 23, 10, 15, 2, 114), level: "warn", message, fields };
};

test("a logger writes its level and more severe ones, and reports them as enabled", () => {
  for (const [index, threshold] of logLevels.entries()) {
    const { logger, records } = collectLogs({ level: threshold });
    for (const level of logLevels) logger[level]("line");
    const expected: readonly LogLevel[] = logLevels.slice(0, index + 1);
    assert.deepEqual(
      records.map(({ level }) => level),
      expected,
    );
    assert.deepEqual(
      logLevels.filter((level) => logger.enabled(level)),
      expected,
    );
  }
});

test("a child's fields come first, and a line's fields override them", () => {
  const { logger, records } = collectLogs();
  logger.child({ connection: "a", port: 1 }).child({ session: "s" }).info("opened", { port: 2 });
  assert.deepEqual(records[0]?.fields, { connection: "a", port: 2, session: "s" });
});

test("records use the injected clock", () => {
  const times: number[] = [];
  createLogger({ now: () => 42, write: ({ timeMs }) => times.push(timeMs) }).info("x");
  assert.deepEqual(times, [42]);
});

test("silentLogger and its children discard everything", () => {
  silentLogger.child({ a: 1 }).error("x");
  assert.equal(silentLogger.enabled("error"), false);
});

test("text lines show each kind of value in a readable form", () => {
  const cases: readonly [LogRecord["fields"], string][] = [
    [{}, ""],
    [{ ms: 1820, file: "log.1a" }, "  ms=1820 file=log.1a"],
    [{ session: 0x1000n, ok: true, none: undefined }, "  session=4096 ok=true"],
    [{ path: "/a b" }, '  path="/a b"'],
    [{ path: "" }, '  path=""'],
    [{ error: new Error("no space left") }, '  error="no space left"'],
    [{ list: [1, 2n] }, '  list="[1,\\"2\\"]"'],
  ];
  for (const [fields, expected] of cases) {
    assert.equal(textFormat()(record(fields)), `2026-11-23T10:15:02.114Z WARN  fsync was slow${expected}\n`);
  }
});

test("the colour option colours the level", () => {
  assert.ok(textFormat({ colour: true })(record({})).includes(" \u001b[33mWARN \u001b[39m fsync"));
});

test("the stacks option adds an error's stack on the same line", () => {
  const error = new Error("broken");
  assert.doesNotMatch(textFormat()(record({ error })), /logging\.test/);
  const line = textFormat({ stacks: true })(record({ error }));
  assert.match(line, /error=broken at=".*logging\.test.* < .*"\n$/);
});

test("a line at level error always has the stack", () => {
  assert.match(textFormat()({ ...record({ error: new Error("broken") }), level: "error" }), / at=".*logging\.test/);
});

test("no value can break a line or reach the terminal as a control sequence", () => {
  const maliciousText = "a\nb\u001b[31m\u0085\u2028\u202e";
  for (const format of [textFormat(), jsonFormat]) {
    const line = format(
      record({ path: maliciousText, error: new Error(maliciousText), list: [maliciousText] }, maliciousText),
    );
    assert.equal(line.split("\n").length, 2, line);
    assert.ok(!line.includes("\u001b"), line);
  }
  assert.doesNotMatch(textFormat()(record({ path: maliciousText }, maliciousText)).trimEnd(), /[\p{Cc}\p{Cf}\u2028]/u);
});

test("JSON lines preserve values and tolerate circular ones", () => {
  const loop: { self?: unknown } = {};
  loop.self = loop;
  const error = new Error("no", { cause: new Error("disk full") });
  const line = JSON.parse(
    jsonFormat(record({ ms: 3, id: 2n ** 63n, error, loop, level: "shadow", deep: { big: 1n } })),
  );
  assert.equal(line.time, "2026-11-23T10:15:02.114Z");
  assert.equal(line.level, "warn");
  assert.equal(line.level_, "shadow");
  assert.equal(line.ms, 3);
  assert.equal(line.id, "9223372036854775808");
  assert.equal(line.error.message, "no");
  assert.equal(line.error.cause, "Error: disk full");
  assert.equal(line.loop, "[cannot be shown]");
  assert.deepEqual(line.deep, { big: "1" });
});

test("a throttle writes the first lines of a message, counts the rest, and reports the count later", () => {
  const clock = new VirtualClock();
  const { logger, records } = collectLogs();
  const throttle = new LogThrottle({ logger, clock, burst: 2, intervalMs: 100 });
  for (let i = 0; i < 5; i++) throttle.warn("bad frame", { i });
  throttle.warn("too many connections");
  assert.deepEqual(
    records.map(({ message, fields }) => [message, fields]),
    [
      ["bad frame", { i: 0 }],
      ["bad frame", { i: 1 }],
      ["too many connections", {}],
    ],
  );
  clock.advance(100);
  throttle.warn("bad frame", { i: 5 });
  assert.deepEqual([records[3]?.fields, records[4]?.fields], [{ alsoSuppressed: 3 }, { i: 5 }]);
  throttle.warn("bad frame");
  throttle.warn("bad frame");
  LogThrottle.flush(logger);
  LogThrottle.flush(logger);
  assert.equal(clock.nextDueMs(), null);
  assert.equal(records.length, 7);
  assert.deepEqual(records[6]?.fields, { alsoSuppressed: 1 });
});

test("a throttle tracks a bounded number of messages", () => {
  const { logger, records } = collectLogs();
  const throttle = new LogThrottle({ logger, clock: new VirtualClock(), burst: 1, maxKinds: 3 });
  for (let i = 0; i < 100; i++) throttle.warn(`kind ${i}`);
  assert.equal(records.length, 4);
});

test("a field of many megabytes is formatted without overflowing the stack", () => {
  const path = "я".repeat(10 << 20);
  assert.ok(textFormat()(record({ path })).endsWith(`path=${path}\n`));
});
