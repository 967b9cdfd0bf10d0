import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, EventType, SpecialXid } from "@vivarium/core/protocol";
import { MemoryNetwork, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import {
  AbortError,
  type ClientOptions,
  ClosedError,
  ConnectionLossError,
  connect,
  RequestTimeoutError,
  type SessionEvent,
  SessionExpiredError,
  ZooKeeper,
} from "./index.ts";
import { type HarnessOptions, pauseProcess, startHarness } from "./testing/harness.ts";
import { ScriptedServer } from "./testing/scripted-server.ts";

const last = (events: SessionEvent[]) => events.at(-1);

test("a new session is requested with zxid 0, id 0 and the timeout", async () => {
  const { server, events, zk } = await startHarness();
  assert.equal(server.connects.length, 1);
  const { passwd, ...requested } = server.connects[0] as (typeof server.connects)[0];
  assert.deepEqual(requested, { protocolVersion: 0, lastZxidSeen: 0, timeOut: 6000, sessionId: 0n });
  assert.equal(passwd?.length, 16);
  assert.deepEqual(events, [
    { type: "connected", sessionId: 0x100000000000001n, timeoutMs: 6000, server: "10.0.0.1:2181", resumed: false },
  ]);
  assert.equal(zk.state, "connected");
});

test("an idle session pings after each third of its timeout", async () => {
  const { server, run } = await startHarness();
  await run(6100);
  assert.equal(server.pings, 3);
});

test("a session that sends requests regularly sends no pings", async () => {
  const { server, run, zk } = await startHarness();
  for (let i = 0; i < 6; i++) {
    await run(1000);
    await Promise.all([zk.exists("/"), run(1)]);
  }
  assert.equal(server.pings, 0);
});

test("a late response to a ping does not count for a later ping", async () => {
  const { server, run, zk } = await startHarness();
  server.respondsToPings = false;
  await run(3000);
  server.last.notify(EventType.NodeDeleted, "/keeps-the-connection-open");
  await run(1500);
  server.last.reply(SpecialXid.ping);
  await run(2000);
  assert.equal(server.pings, 3);
  server.last.reply(SpecialXid.ping);
  await run(1);
  // The second ping was sent 2.5 s ago.
  assert.equal(Math.round(zk.sessionRemainingMs / 100), 35);
});

test("the client reconnects after two thirds of the timeout without a response and resumes the session", async () => {
  const { server, run, events } = await startHarness();
  server.respondsToPings = false;
  await run(3990);
  assert.deepEqual(
    events.map((event) => event.type),
    ["connected"],
  );
  await run(100);
  assert.deepEqual(
    events.map((event) => event.type),
    ["connected", "suspended", "connected"],
  );
  assert.equal(server.connects[1]?.sessionId, 0x100000000000001n);
  const resumed = last(events);
  assert.equal(resumed?.type === "connected" && resumed.resumed, true);
});

test("the session becomes maybeExpired after one timeout and expired after four thirds", async () => {
  const { server, run, events, zk } = await startHarness();
  await run(2005); // The server responded to the ping at 2000 ms.
  server.handshake = "closes";
  server.respondsToPings = false;
  server.last.close();
  await run(5900);
  const suspended = events.find((event) => event.type === "suspended");
  const remainingMs = suspended?.type === "suspended" ? suspended.remainingMs : 0;
  assert.ok(remainingMs > 5980 && remainingMs <= 6000, `${remainingMs}`);
  assert.equal(zk.state, "suspended");
  await run(150);
  assert.equal(zk.state, "maybeExpired");
  assert.ok(zk.sessionRemainingMs < 0);
  await run(2000);
  assert.equal(zk.state, "expired");
  assert.deepEqual(last(events), { type: "expired", sessionId: 0x100000000000001n, by: "client" });
});

const resumedSession = { id: 0x100000000000001n, password: new Uint8Array(16) };
const silentLogger = { debug: () => undefined, info: () => undefined, warn: () => undefined };
const expiryCases: [description: string, options: ClientOptions, state: string, warning?: RegExp][] = [
  ["by default", {}, "connected", /session 0x100000000000001 expired.*starting a new session/],
  ["with renewSession: false", { renewSession: false }, "expired", /expired.*can no longer be used/],
  ["with a resumed session", { session: resumedSession, logger: silentLogger }, "expired"],
  ["with onSessionEvent", { onSessionEvent: () => undefined }, "connected"],
];
for (const [description, options, state, warning] of expiryCases) {
  test(`${description}, expiry leads to the state ${state} and ${warning ? "a" : "no"} process warning`, async (t) => {
    const emitWarning = t.mock.method(process, "emitWarning", () => undefined);
    const clock = new VirtualClock();
    const network = new MemoryNetwork({ clock });
    const server = await ScriptedServer.start({ network });
    const zk = new ZooKeeper("10.0.0.1:2181", { ...options, clock, network: network.host("10.0.1.1") });
    zk.onSessionEvent((event) => {
      if (event.type === "expired") server.handshake = "grants";
    });
    await clock.run(1);
    server.handshake = "expires";
    server.last.close();
    await clock.run(500);
    assert.equal(zk.state, state);
    assert.match(emitWarning.mock.calls.map((call) => call.arguments[0]).join(), warning ?? /^$/);
  });
}

test("expiry terminates the client if renewSession is false", async () => {
  const { server, run, events, zk } = await startHarness();
  server.handshake = "expires";
  server.last.close();
  await run(200);
  assert.deepEqual(last(events), { type: "expired", sessionId: 0x100000000000001n, by: "server" });
  await assert.rejects(zk.getData("/a"), SessionExpiredError);
  await run(60_000);
  assert.equal(server.connects.length, 2);
});

test("a renewed session starts with zxid 0, because the ensemble may be behind the old session", async () => {
  const { server, run, events, zk } = await startHarness({ renewSession: true });
  server.zxid = 7;
  await Promise.all([zk.exists("/"), run(1)]);
  let eventCount = 0;
  zk.onSessionEvent((event) => {
    if (event.type === "expired") server.handshake = "grants";
    eventCount++;
  });
  server.handshake = "expires";
  server.last.close();
  await run(1000);
  assert.ok(eventCount > 0);
  assert.deepEqual(
    server.connects.map(({ sessionId, lastZxidSeen }) => [sessionId, lastZxidSeen]),
    [
      [0n, 0],
      [0x100000000000001n, 7],
      [0n, 0],
    ],
  );
  assert.equal(last(events)?.type, "connected");
});

/** Starts a client that has a persistent watch and has seen zxid 7. `expire` makes it renew its session. */
async function startRenewing(options: HarnessOptions = {}) {
  const harness = await startHarness({ renewSession: true, extensions: false, ...options });
  const { server, run, zk } = harness;
  const watchEvents: string[] = [];
  server.zxid = 7;
  await Promise.all([zk.addWatch("/", { recursive: true, listener: ({ type }) => watchEvents.push(type) }), run(1)]);
  zk.onSessionEvent(({ type }) => {
    if (type === "expired") server.handshake = "grants";
  });
  const reconnect = async (): Promise<string[]> => {
    server.received.length = 0;
    server.last.close();
    await run(1500);
    return server.ops;
  };
  const expire = (): Promise<string[]> => {
    server.handshake = "expires";
    return reconnect();
  };
  return { ...harness, watchEvents, reconnect, expire };
}

test("a renewed session syncs after its credentials and before its watches and calls, and a resumed one does not", async () => {
  const { server, zk, reconnect, expire } = await startRenewing({
    connectString: "10.0.0.1:2181/app",
    auth: [{ scheme: "digest", auth: "a:b" }],
  });
  zk.onSessionEvent(({ type }) => {
    if (type === "expired") void zk.exists("/");
  });
  assert.deepEqual(await reconnect(), ["auth", "setWatches2"]);
  assert.deepEqual(await expire(), ["auth", "sync", "setWatches2", "exists"]);
  assert.deepEqual([...(server.received[1]?.body ?? [])], [0, 0, 0, 1, "/".charCodeAt(0)]);
  assert.deepEqual(await reconnect(), ["auth", "setWatches2"]);
});

const FIRST_SYNCS: [outcome: string, reply: { err: number; zxid: number } | undefined, syncs: number][] = [
  ["is lost with the connection", undefined, 2],
  ["is throttled by a server that is behind", { err: ErrorCode.THROTTLEDOP, zxid: 6 }, 2],
  ["is throttled by a server that is not behind", { err: ErrorCode.THROTTLEDOP, zxid: 7 }, 1],
  ["succeeds on a server that was restored from a backup", { err: ErrorCode.OK, zxid: 3 }, 1],
];

for (const [outcome, reply, expectedSyncs] of FIRST_SYNCS) {
  test(`the sync of a renewed session is ${expectedSyncs === 1 ? "not " : ""}repeated if it ${outcome}`, async () => {
    const { server, zk, watchEvents, expire } = await startRenewing();
    let syncs = 0;
    server.on("sync", ({ xid }, connection) => {
      assert.deepEqual(watchEvents, []);
      if (++syncs > 1) connection.reply(xid);
      else if (reply === undefined) connection.close();
      else connection.reply(xid, reply.err, undefined, reply.zxid);
    });
    await expire();
    assert.deepEqual([syncs, watchEvents, zk.state], [expectedSyncs, ["gap"], "connected"]);
  });
}

test("a renewed session sends nothing before addAuth if the old one has seen and watched nothing", async () => {
  const { server, run, zk } = await startHarness({ renewSession: true });
  zk.onSessionEvent(({ type }) => {
    if (type === "expired") server.handshake = "grants";
  });
  server.handshake = "expires";
  server.last.close();
  await run(1500);
  assert.deepEqual([server.connects.length, zk.state, server.ops], [3, "connected", []]);
});

test("a session that is renewed on a read-only server leaves the sync to the next server with a quorum", async () => {
  const { server, reconnect, expire } = await startRenewing({ readOnly: true });
  server.readOnly = true;
  server.isro = "ro";
  assert.deepEqual(await expire(), ["setWatches2"]);
  server.readOnly = false;
  assert.deepEqual(await reconnect(), ["sync", "setWatches2"]);
});

test("a server that restarted without data rejects the client until the session expires", async () => {
  const { server, run, events, zk } = await startHarness({ renewSession: true });
  server.zxid = 7;
  await Promise.all([zk.exists("/"), run(1)]);
  server.zxid = 0;
  server.handshake = "closesBehind";
  server.last.close();
  await run(20_000);
  assert.equal(zk.state, "connected");
  const connectFailures = events.filter((event) => event.type === "connectFailed");
  assert.ok(connectFailures.length > 2 && connectFailures.length < 30, `${connectFailures.length} attempts`);
  for (const event of connectFailures) assert.match(event.error.message, /behind zxid 0x7/);
  assert.ok(events.some((event) => event.type === "expired" && event.by === "client"));
  assert.deepEqual([last(events)?.type, server.connects.at(-1)?.lastZxidSeen], ["connected", 0]);
});

test("a session is resumed with its id, password and last zxid", async () => {
  const session = { id: 5n, password: new Uint8Array(16).fill(3), lastZxid: 9 };
  const { server, events } = await startHarness({ session });
  const { passwd, lastZxidSeen, sessionId } = server.connects[0] ?? {};
  assert.deepEqual([lastZxidSeen, sessionId, Buffer.from(passwd ?? [])], [9, 5n, Buffer.from(session.password)]);
  const first = events[0];
  assert.equal(first?.type === "connected" && first.resumed, true);
});

const badServers = [
  { greets: "closes", expected: /closed the connection before granting a session: .*require TLS.* zxid 0x/ },
  { greets: "hangs", expected: /no session granted within 2000 ms \(hostTimeoutMs\)/ },
  { greets: "garbage", expected: /frame of \d+ bytes; the limit \(maxReplyBytes\)/ },
  { greets: "http", expected: /an HTTP server answered, not a ZooKeeper server/ },
] as const;
for (const { greets, expected } of badServers) {
  test(`a bad handshake (${greets}) is reported and retried with backoff`, async () => {
    const harness = await startHarness({
      prepare: (server) => {
        server.handshake = greets;
      },
    });
    await harness.run(60_000);
    assert.ok(
      harness.server.connects.length > 4 && harness.server.connects.length < 40,
      `${harness.server.connects.length}`,
    );
    for (const event of harness.events) {
      assert.ok(event.type === "connectFailed" && expected.test(event.error.message), JSON.stringify(event));
      assert.equal(event.type === "connectFailed" && event.server, "10.0.0.1:2181");
      assert.ok(event.type === "connectFailed" && event.retryInMs > 0);
    }
    harness.server.handshake = "grants";
    await harness.run(12_000);
    assert.equal(harness.zk.state, "connected");
  });
}

test("every server in the list is tried before the first backoff", async () => {
  const otherServers: ScriptedServer[] = [];
  const harness = await startHarness({
    connectString: "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181",
    prepare: async (server, network) => {
      server.handshake = "closes";
      for (const address of ["10.0.0.2", "10.0.0.3"])
        otherServers.push(await ScriptedServer.start({ network, address }));
      for (const other of otherServers) other.handshake = "closes";
    },
  });
  await harness.run(0);
  assert.deepEqual(
    [harness.server, ...otherServers].map((server) => server.connects.length),
    [1, 1, 1],
  );
  const waits = harness.events.map((event) => (event.type === "connectFailed" ? event.retryInMs > 0 : undefined));
  assert.deepEqual(waits, [false, false, true]);
});

for (const timeoutMs of [4000, 10_000, 30_000]) {
  test(`a ${timeoutMs} ms session is resumed with few attempts when its server returns shortly before expiry`, async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const harness = await startHarness({ random: new SeededRandom(seed), timeoutMs });
      harness.server.handshake = "closes";
      harness.server.last.close();
      await harness.run(timeoutMs * 0.92);
      assert.ok(harness.server.connects.length < 70, `${harness.server.connects.length} attempts`);
      harness.server.handshake = "grants";
      await harness.run(timeoutMs * 0.08);
      assert.deepEqual(
        harness.eventTypes().filter((type) => type !== "connectFailed"),
        ["connected", "suspended", "connected"],
        `seed ${seed}`,
      );
    }
  });
}

test("each unresponsive server uses only its share of the remaining session time", async () => {
  const otherServers: ScriptedServer[] = [];
  const harness = await startHarness({
    connectString: "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181,10.0.0.4:2181,10.0.0.5:2181",
    timeoutMs: 20_000,
    sessionTimeoutMs: 20_000,
    prepare: async (_, network) => {
      for (const address of ["10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"]) {
        otherServers.push(await ScriptedServer.start({ network, address, timeoutMs: 20_000 }));
      }
    },
  });
  const allServers = [harness.server, ...otherServers];
  const first = allServers.find((server) => server.connects.length > 0);
  // The current server stops responding. Of the others, only the one tried last responds.
  for (const server of allServers) server.handshake = "hangs";
  if (first !== undefined) first.respondsToPings = false;
  const countTriedServers = (): number => allServers.filter((server) => server.connects.length > 0).length;
  while (countTriedServers() < 4) await harness.run(50);
  for (const server of allServers) if (server.connects.length === 0) server.handshake = "grants";
  await harness.run(5000);
  assert.deepEqual(
    harness.eventTypes().filter((type) => type !== "connectFailed"),
    ["connected", "suspended", "connected"],
  );
});

test("renewing the session resets the backoff", async () => {
  const { server, run, events, zk } = await startHarness({ renewSession: true });
  zk.onSessionEvent((event) => {
    if (event.type === "expired") server.handshake = "closes";
  });
  server.handshake = "closes";
  server.last.close();
  await run(6000);
  server.handshake = "expires";
  await run(1200);
  const renewed = events.slice(events.findIndex((event) => event.type === "expired"));
  const waits = renewed.flatMap((event) => (event.type === "connectFailed" ? [event.retryInMs] : []));
  assert.ok(waits.length >= 2 && (waits[0] as number) <= 101 && (waits[1] as number) <= 201, waits.join());
});

test("giveUpAfterMs delays or disables client-side expiry", async () => {
  for (const [giveUpAfterMs, atMs, state] of [
    [undefined, 8100, "expired"],
    [1, 5900, "suspended"],
    [1, 6100, "expired"],
    [20_000, 19_900, "maybeExpired"],
    [20_000, 20_100, "expired"],
    [Number.POSITIVE_INFINITY, 600_000, "maybeExpired"],
  ] as const) {
    const harness = await startHarness(giveUpAfterMs === undefined ? {} : { giveUpAfterMs });
    harness.server.handshake = "closes";
    harness.server.last.close();
    await harness.run(atMs);
    assert.equal(harness.zk.state, state, `${giveUpAfterMs} after ${atMs} ms`);
    if (giveUpAfterMs !== Number.POSITIVE_INFINITY) continue;
    harness.server.handshake = "grants";
    await harness.run(1001);
    assert.equal(harness.zk.state, "connected");
  }
});

test("after a process pause, maybeExpired is emitted before any buffered response", async () => {
  const { server, run, clock, events, zk } = await startHarness();
  const order: string[] = [];
  zk.onSessionEvent((event) => order.push(event.type));
  server.responds = false;
  const read = zk.getData("/a").then(() => order.push("answer"));
  await run(1);
  const { xid } = server.received[0] as { xid: number };
  server.last.reply(xid, 0, (writer) => {
    writer.buffer(null);
    for (let i = 0; i < 17; i++) writer.int(0);
  });
  // The next timer fires far too late, with the response still unread.
  pauseProcess(clock, 7000);
  await run(1);
  await read;
  assert.equal(order[0], "maybeExpired");
  assert.ok(order.indexOf("maybeExpired") < order.indexOf("answer"));
  assert.equal(events.filter((event) => event.type === "maybeExpired").length, 1);
});

test("after a process pause, maybeExpired is emitted before buffered requests are sent", async () => {
  const { server, run, clock, zk } = await startHarness();
  let sentBefore = -1;
  zk.onSessionEvent((event) => {
    if (event.type === "maybeExpired") sentBefore = server.received.length;
  });
  const write = zk.setData("/a", "");
  pauseProcess(clock, 7000);
  await run(1);
  await write;
  assert.equal(sentBefore, 0);
  assert.equal(server.received.length, 1);
});

test("a call waits for a connection, but not past its deadline", async () => {
  const { server, run, zk } = await startHarness();
  server.handshake = "closes";
  server.last.close();
  await run(1);
  const calls = [zk.getData("/a", { timeoutMs: 500 }), zk.setData("/a", "", { timeoutMs: 500 })];
  const outcomes = Promise.allSettled(calls);
  await run(600);
  for (const outcome of await outcomes) {
    const error = outcome.status === "rejected" ? outcome.reason : undefined;
    assert.ok(error instanceof RequestTimeoutError);
    assert.equal(error.mayHaveHappened, false);
    assert.match(error.message, /not sent/);
  }
});

test("connected() times out with a reason for each server, and the client keeps connecting", async () => {
  const { clock, zk, run, server } = await startHarness({
    connectTimeoutMs: 3000,
    prepare: (server) => {
      server.handshake = "closes";
    },
  });
  const caller = async () => await zk.connected();
  const outcome = caller().catch((error: unknown) => error);
  await run(3100);
  const error = await outcome;
  assert.ok(error instanceof ConnectionLossError);
  assert.match(error.message, /no session within 3000 ms .*10\.0\.0\.1:2181: the server closed/);
  assert.match(error.stack ?? "", /async caller/);
  server.handshake = "grants";
  const secondWait = zk.connected({ timeoutMs: 10_000 });
  await run(10_000);
  assert.equal(await secondWait, zk);
  assert.equal(zk.state, "connected");
  await Promise.all([zk.close(), run(1)]);
  await assert.rejects(zk.connected(), ClosedError);
  assert.equal(clock.nextDueMs(), null);
});

test("connected waits through an expiry when the session is renewed", async () => {
  const { zk, run, server } = await startHarness({ renewSession: true });
  zk.onSessionEvent((event) => {
    if (event.type === "expired") server.handshake = "grants";
  });
  server.handshake = "expires";
  server.last.close();
  await run(0);
  const outcome = zk.connected();
  await run(1000);
  assert.equal((await outcome).state, "connected");
});

test("a failed or aborted connect leaves no timers behind", async () => {
  const clock = new VirtualClock();
  const network = new MemoryNetwork({ clock }).host("10.0.1.1");
  const controller = new AbortController();
  const options = { clock, network, connectTimeoutMs: 3000 };
  const outcomes = Promise.allSettled([
    connect("10.0.0.1:2181", options),
    connect("10.0.0.1:2181", { ...options, signal: controller.signal }),
  ]);
  await clock.run(1000);
  controller.abort();
  await clock.run(2001);
  const reasons = (await outcomes).map((outcome) => outcome.status === "rejected" && outcome.reason.constructor);
  assert.deepEqual(reasons, [ConnectionLossError, AbortError]);
  assert.equal(clock.nextDueMs(), null);
});

test("close completes earlier calls, ends the session and leaves no timers behind", async () => {
  const { server, run, zk, clock } = await startHarness();
  const outcome = Promise.all([zk.exists("/"), zk.close()]);
  await run(1);
  await outcome;
  assert.deepEqual(server.ops, ["exists", "closeSession"]);
  assert.equal(zk.state, "closed");
  assert.equal(clock.nextDueMs(), null);
});
