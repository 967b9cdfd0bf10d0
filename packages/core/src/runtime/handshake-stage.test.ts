import assert from "node:assert/strict";
import { test } from "node:test";
import { InvariantError, invariant } from "../base/index.ts";
import { continueHandshake, continueHandshakeAfter, handshakeExceptions } from "./confined-handshake.ts";
import { type Handshake, handOver } from "./handshake.ts";
import { DEFAULT_HANDSHAKE_LIMITS, type HandshakeLimits, HandshakeStage } from "./handshake-stage.ts";
import { collectLogs, LogThrottle } from "./log/index.ts";
import { MemoryNetwork } from "./memory-network.ts";
import type { Connection } from "./network.ts";
import { VirtualClock } from "./virtual-clock.ts";

const SERVER = "10.0.0.1";
const PORT = 2181;

/**
 * A handshake in which each side sends the byte 7 and waits to receive it. Any further bytes in the chunk are
 * application data.
 */
const oneByteHandshake: Handshake = {
  accept: (connection, onReady) => exchange(connection, onReady),
  dial: (connection, _host, onReady) => exchange(connection, onReady),
};

function exchange(connection: Connection, onReady: () => void): void {
  connection.write(Uint8Array.of(7));
  connection.onData = (chunk) => {
    if (chunk[0] !== 7) return connection.destroy(new Error(`unexpected byte ${chunk[0]}`));
    handOver(connection, onReady, { bytes: chunk.subarray(1) });
  };
}

async function setUp(
  overrides: Partial<HandshakeLimits> = {},
  onReady?: (connection: Connection) => void,
  handshake = oneByteHandshake,
) {
  const clock = new VirtualClock();
  const network = new MemoryNetwork({ clock });
  const { logger, records } = collectLogs();
  const metrics = { handshakesFailed: 0, handshakesRefused: 0 };
  const stage = new HandshakeStage({
    handshake,
    limits: { ...DEFAULT_HANDSHAKE_LIMITS, maxHandshakes: 3, handshakeTimeoutMs: 5000, ...overrides },
    clock,
    log: new LogThrottle({ logger, clock }),
    metrics,
  });
  const accepted: { connection: Connection; received: number[] }[] = [];
  const onConnection = (connection: Connection) => {
    const received: number[] = [];
    connection.onData = (chunk) => void received.push(...chunk);
    connection.onClose = () => {};
    accepted.push({ connection, received });
  };
  const listening = network.host(SERVER).listen({ port: PORT }, (connection) => {
    stage.accept(connection, () => (onReady ?? onConnection)(connection));
  });
  await clock.runUntil(listening);
  /** Connects a raw client, which the test controls. */
  const connect = async (host: string) => {
    const connection = network.host(host).connect({ host: SERVER, port: PORT });
    const end = { connection, error: undefined as Error | null | undefined };
    connection.onClose = (error) => {
      end.error = error;
    };
    await clock.run(0);
    return end;
  };
  const problems = () => records.map(({ fields }) => fields?.["problem"]);
  return { clock, network, stage, metrics, accepted, connect, problems, records };
}

test("data after the handshake is delivered, even in the same chunk", async () => {
  const { clock, stage, accepted, connect } = await setUp();
  const client = await connect("10.0.0.9");
  assert.deepEqual([accepted.length, stage.size], [0, 1]);
  client.connection.write(Uint8Array.of(7, 1, 2));
  client.connection.write(Uint8Array.of(3));
  await clock.run(0);
  assert.deepEqual([accepted[0]?.received, stage.size], [[1, 2, 3], 0]);
  await clock.run(10_000);
  assert.equal(client.error, undefined, "the timeout must not apply after the handshake");
});

test("an outgoing connection becomes ready after the handshake, or reports a timeout", async () => {
  const { clock, network, stage, accepted } = await setUp();
  const outgoing = network.host("10.0.0.9").connect({ host: SERVER, port: PORT });
  outgoing.onConnect = () => stage.dial(outgoing, SERVER, () => outgoing.write(Uint8Array.of(1)));
  await clock.run(0);
  assert.deepEqual(accepted[0]?.received, [1]);

  const unresponsiveNetwork = new MemoryNetwork({ clock });
  await clock.runUntil(unresponsiveNetwork.host(SERVER).listen({ port: PORT }, () => {}));
  const connection = unresponsiveNetwork.host("10.0.0.2").connect({ host: SERVER, port: PORT });
  const closed = new Promise<Error | null>((resolve) => {
    connection.onClose = resolve;
  });
  connection.onConnect = () => stage.dial(connection, SERVER, () => assert.fail("the server has not responded"));
  assert.equal((await clock.runUntil(closed))?.message, "no handshake within 5000 ms");
});

test("a handshake that fails or times out closes its connection and logs the reason", async () => {
  const { clock, stage, metrics, accepted, connect, problems } = await setUp();
  const invalidClient = await connect("10.0.0.8");
  await connect("10.0.0.9");
  invalidClient.connection.write(Uint8Array.of(8));
  await clock.run(5000);
  assert.deepEqual(problems(), ["unexpected byte 8", "no handshake within 5000 ms"]);
  assert.deepEqual([accepted.length, stage.size], [0, 0]);
  assert.deepEqual(metrics, { handshakesFailed: 2, handshakesRefused: 0 });
});

test("at the limit, a slow handshake is evicted for a new connection but recent ones are kept", async () => {
  const { clock, stage, metrics, accepted, connect, problems } = await setUp({ maxHandshakes: 3 });
  for (const host of ["10.0.1.1", "10.0.1.2", "10.0.1.3"]) await connect(host);
  await connect("10.0.0.8");
  assert.deepEqual(problems(), ["3 handshakes are already in progress"]);
  await clock.run(1000);
  const lateClient = await connect("10.0.0.9");
  lateClient.connection.write(Uint8Array.of(7));
  await clock.run(0);
  assert.equal(problems()[1], "the handshake limit is reached, and this handshake was slow");
  assert.deepEqual([accepted.length, stage.size], [1, 2]);
  assert.deepEqual(metrics, { handshakesFailed: 2, handshakesRefused: 1 });
});

test("one address cannot exceed maxHandshakesPerAddress", async () => {
  const { accepted, clock, connect, problems } = await setUp({
    maxHandshakesPerAddress: 2,
    settingNames: { all: "all", perAddress: "each" },
  });
  for (let i = 0; i < 3; i++) await connect("10.0.0.8");
  const otherClient = await connect("10.0.0.9");
  otherClient.connection.write(Uint8Array.of(7));
  await clock.run(0);
  assert.equal(accepted.length, 1);
  assert.deepEqual(problems(), [
    "2 handshakes from this address are already in progress; if these clients are legitimate, raise each",
  ]);
});

test("a connection that its owner refuses after the handshake does not count as a failed handshake", async () => {
  const { clock, connect, metrics, problems } = await setUp({}, (connection) => connection.destroy());
  const client = await connect("10.0.0.9");
  client.connection.write(Uint8Array.of(7, 7, 8));
  await clock.run(0);
  assert.notEqual(client.error, undefined);
  assert.deepEqual([metrics.handshakesFailed, problems()], [0, []]);
});

test("leftover bytes are not delivered to an owner that has closed the connection", async () => {
  const { clock, connect } = await setUp({}, (connection) => {
    connection.onData = () => assert.fail("the connection is closed");
    connection.destroy();
  });
  (await connect("10.0.0.9")).connection.write(Uint8Array.of(7, 1));
  await clock.run(0);
});

/** A handshake that runs `step` for each chunk. */
function onEachChunk(step: (connection: Connection, onReady: () => void) => void): Handshake["accept"] {
  return (connection, onReady) => {
    connection.onData = () => step(connection, onReady);
  };
}

const later = (step: () => void) => void Promise.resolve().then(step);

/** The places in a handshake from which `fail` can be called. */
const positions: [string, (fail: () => void) => Handshake["accept"]][] = [
  ["at its start", (fail) => fail],
  ["on data", (fail) => onEachChunk(fail)],
  ["at the end of the stream", (fail) => (connection) => void Object.assign(connection, { onEnd: fail })],
  ["on close", (fail) => (connection) => void Object.assign(connection, { onClose: fail })],
  ["after a promise", (fail) => (connection) => continueHandshakeAfter(connection, Promise.resolve(), fail)],
  [
    "in a promise",
    (fail) => (connection) => continueHandshakeAfter(connection, Promise.resolve().then(fail), () => {}),
  ],
  ["after it has called onReady", (fail) => onEachChunk((_connection, onReady) => [onReady(), fail()])],
];

const throwBug = (): void => {
  throw new RangeError("a bug");
};

for (const [position, handshakeWith] of [
  ...positions,
  ["in a queued step", (fail) => onEachChunk((connection) => later(() => continueHandshake(connection, fail)))],
] satisfies typeof positions) {
  test(`an exception in a handshake ${position} is logged, counted, and closes the connection`, async (t) => {
    t.after(() => void Object.assign(handshakeExceptions, { count: 0 }));
    const handshake = { ...oneByteHandshake, accept: handshakeWith(throwBug) };
    const { clock, stage, accepted, connect, records } = await setUp({}, undefined, handshake);
    const client = await connect("10.0.0.9");
    client.connection.write(Uint8Array.of(7));
    if (/end|close/.test(position)) client.connection.end();
    await clock.run(1);
    assert.notEqual(client.error, undefined);
    assert.deepEqual([handshakeExceptions.count, accepted.length, stage.size], [1, 0, 0]);
    const errors = records.filter(({ level }) => level === "error").map(({ fields }) => String(fields["error"]));
    assert.deepEqual(errors, ["RangeError: a bug"]);
  });
}

for (const [position, handshakeWith] of positions) {
  test(`a failed invariant in a handshake ${position} is not confined`, async () => {
    const handshake = { ...oneByteHandshake, accept: handshakeWith(() => invariant(false, "it holds")) };
    const { clock, connect } = await setUp({}, undefined, handshake);
    await assert.rejects(async () => {
      const { connection } = await connect("10.0.0.9");
      connection.write(Uint8Array.of(7));
      if (/end|close/.test(position)) connection.end();
      await clock.run(1);
    }, InvariantError);
    assert.equal(handshakeExceptions.count, 0);
  });
}

const afterPromise = onEachChunk((connection, onReady) =>
  continueHandshakeAfter(connection, Promise.resolve(), () =>
    handOver(connection, onReady, { bytes: Uint8Array.of(1) }),
  ),
);

for (const [about, accept] of [
  ["a handshake", oneByteHandshake.accept],
  ["an asynchronous handshake", afterPromise],
] as const) {
  for (const [position, onReady] of [
    ["in onReady", throwBug],
    ["on the leftover bytes", (connection: Connection) => void Object.assign(connection, { onData: throwBug })],
  ] as const) {
    test(`an exception ${position} after ${about} is not confined`, async () => {
      const { clock, connect } = await setUp({}, onReady, { ...oneByteHandshake, accept });
      (await connect("10.0.0.9")).connection.write(Uint8Array.of(7, 1));
      await assert.rejects(clock.run(1), /a bug/);
      assert.equal(handshakeExceptions.count, 0);
    });
  }
}

test("a connection that closes while its handshake waits never reaches its owner", async () => {
  const accept: Handshake["accept"] = (connection, onReady) => {
    continueHandshakeAfter(connection, Promise.resolve(), onReady);
    connection.destroy();
  };
  const { clock, accepted, connect } = await setUp({}, undefined, { ...oneByteHandshake, accept });
  await connect("10.0.0.9");
  await clock.run(1);
  assert.equal(accepted.length, 0);
});

test("close aborts the handshakes in progress without logging", async () => {
  const { clock, stage, connect, problems } = await setUp();
  const client = await connect("10.0.0.9");
  stage.close();
  await clock.run(10_000);
  assert.notEqual(client.error, undefined);
  assert.deepEqual([stage.size, problems()], [0, []]);
});

for (const fairHandshakeMs of [0, 1000]) {
  test(`a flood from one address does not lock out another address (fairHandshakeMs=${fairHandshakeMs})`, async () => {
    const { accepted, clock, connect } = await setUp({ maxHandshakes: 3, fairHandshakeMs });
    for (let i = 0; i < 3; i++) await connect("10.0.6.6");
    const client = await connect("10.0.0.9");
    for (let i = 0; i < 10; i++) await connect("10.0.6.6");
    client.connection.write(Uint8Array.of(7));
    await clock.run(0);
    assert.deepEqual([client.error, accepted.length], [undefined, 1]);
  });
}

const STATES = ["unanswered", "answered", "queued"] as const;
const [ANSWERED, QUEUED, DONE] = [1, 2, 7];

/** A handshake whose client says which state it is in. */
const reportingHandshake: Handshake = {
  ...oneByteHandshake,
  accept(connection, onReady, slot = Promise.resolve()) {
    connection.onData = ([byte = 0]) =>
      continueHandshakeAfter(connection, slot, () =>
        byte === DONE ? onReady() : connection.onHandshakeState?.(STATES[byte] ?? "queued"),
      );
  },
};

async function setUpWaiting(limits: Partial<HandshakeLimits>) {
  const fixture = await setUp({ maxWaiting: 100, ...limits }, undefined, reportingHandshake);
  const send = async (client: { connection: Connection }, byte: number) => {
    client.connection.write(Uint8Array.of(byte));
    await fixture.clock.run(0);
  };
  const connect = async (host: string, byte?: number) => {
    const client = await fixture.connect(host);
    if (byte !== undefined) await send(client, byte);
    return client;
  };
  const served = () => fixture.accepted.map(({ connection }) => connection.remotePort);
  return { ...fixture, send, connect, served };
}

test("waiting connections start when a slot is free: the addresses in turn", async () => {
  const { stage, connect, send, served, problems } = await setUpWaiting({ maxHandshakes: 1 });
  const first = await connect("10.0.0.7", ANSWERED);
  const waiting = [];
  for (const host of ["10.0.0.8", "10.0.0.8", "10.0.0.9"]) waiting.push(await connect(host, DONE));
  assert.deepEqual([served(), stage.size], [[], 4]);
  await send(first, DONE);
  const expected = [first, waiting[0], waiting[2], waiting[1]].map((client) => client?.connection.localPort);
  assert.deepEqual([served(), stage.size, problems()], [expected, 0, []]);
});

for (const [about, byte, keptMs, problem] of [
  ["silent", undefined, 1000, /this handshake was slow/],
  ["answered", ANSWERED, 2500, /this handshake was slow/],
  ["queued", QUEUED, 10_000, /no handshake within 5000 ms/],
] as const) {
  test(`a handshake that stays ${about} keeps its slot for ${keptMs} ms while another connection waits`, async () => {
    const { clock, connect, served, problems } = await setUpWaiting({ maxHandshakes: 1 });
    await connect("10.0.0.8", byte);
    await connect("10.0.0.9", DONE);
    await clock.run(keptMs - 1);
    assert.deepEqual([served(), problems()], [[], []]);
    await clock.run(100);
    assert.equal(served().length, 1);
    assert.match(problems().join(), problem);
  });
}

test("the client's time adds up across the times that its handshake is queued", async () => {
  const { clock, connect, send, served } = await setUpWaiting({ maxHandshakes: 1 });
  const trickling = await connect("10.0.0.8");
  await connect("10.0.0.9", DONE);
  for (const expected of [0, 1]) {
    await send(trickling, QUEUED);
    await clock.run(1000);
    await send(trickling, 0);
    await clock.run(600);
    assert.equal(served().length, expected);
  }
});

test("an address that stalls its answered handshakes does not delay another address", async () => {
  const { connect, served, problems } = await setUpWaiting({ maxHandshakes: 10 });
  for (let i = 0; i < 20; i++) await connect("10.0.6.6", ANSWERED);
  await connect("10.0.0.9", DONE);
  assert.deepEqual([served().length, problems()], [1, []]);
});

for (const [about, hosts, byte, delayMs] of [
  ["several slots, and stall", ["10.0.6.6", "10.0.6.7", "10.0.6.7"], ANSWERED, 1000],
  ["one slot each, and stall", ["10.0.6.6", "10.0.6.7", "10.0.6.8"], ANSWERED, 2500],
  ["several slots, and wait for the server", ["10.0.6.6", "10.0.6.7", "10.0.6.7"], QUEUED, 10_000],
] as const) {
  test(`an address without a slot waits for ${delayMs} ms if the others have ${about}`, async () => {
    const { clock, connect, served } = await setUpWaiting({ maxHandshakes: 3 });
    for (const host of hosts) await connect(host, byte);
    await connect("10.0.0.9", DONE);
    await clock.run(delayMs - 1);
    assert.equal(served().length, 0);
    await clock.run(100);
    assert.equal(served().length, 1);
  });
}

test("only an address without a slot takes a stalled one early, from the largest address that stalls", async () => {
  const { clock, connect, served } = await setUpWaiting({ maxHandshakes: 6 });
  const clients = [await connect("10.0.6.6", ANSWERED)];
  for (let i = 0; i < 2; i++) clients.push(await connect("10.0.6.7", ANSWERED));
  for (let i = 0; i < 3; i++) clients.push(await connect("10.0.6.8", QUEUED));
  clients.push(await connect("10.0.6.6", ANSWERED));
  const closed = () => clients.flatMap(({ error }, index) => (error === undefined ? [] : [index]));
  await clock.run(2000);
  assert.deepEqual(closed(), []);
  await connect("10.0.0.9", DONE);
  assert.deepEqual([served().length, closed()], [1, [1]]);
});

test("a slow handshake is kept once the reply to the server's answer is queued", async () => {
  const { clock, connect, send, problems } = await setUpWaiting({ maxHandshakes: 1 });
  const slow = await connect("10.0.0.8", ANSWERED);
  await clock.run(3000);
  await send(slow, QUEUED);
  await connect("10.0.0.9", DONE);
  assert.deepEqual(problems(), []);
});

test("the time without a slot does not count as the client's", async () => {
  const { clock, connect, send, problems } = await setUpWaiting({ maxHandshakes: 1 });
  const first = await connect("10.0.0.7", ANSWERED);
  await connect("10.0.0.8");
  await connect("10.0.0.9");
  await clock.run(2000);
  await send(first, DONE);
  await clock.run(999);
  assert.deepEqual(problems(), []);
});

test("if too many connections wait, the address that has the most loses its oldest", async () => {
  const { connect, metrics, problems } = await setUpWaiting({ maxHandshakes: 1, maxWaiting: 3 });
  const clients = [await connect("10.0.0.7", ANSWERED)];
  for (const host of ["10.0.0.8", "10.0.6.6", "10.0.6.6", "10.0.6.6"]) clients.push(await connect(host));
  assert.deepEqual(
    clients.map(({ error }) => error !== undefined),
    [false, false, true, false, false],
  );
  assert.deepEqual(problems(), ["3 connections already wait for their handshakes"]);
  assert.deepEqual(metrics, { handshakesFailed: 1, handshakesRefused: 1 });
});

test("waiting connections count towards maxHandshakesPerAddress until they close", async () => {
  const { clock, connect, send, served, problems } = await setUpWaiting({
    maxHandshakes: 1,
    maxHandshakesPerAddress: 1,
  });
  const first = await connect("10.0.0.7", ANSWERED);
  const waiting = await connect("10.0.0.8");
  await connect("10.0.0.8");
  waiting.connection.end();
  await clock.run(0);
  await connect("10.0.0.8", DONE);
  await send(first, DONE);
  await connect("10.0.0.9", DONE);
  assert.deepEqual([served().length, problems()], [3, ["1 handshakes from this address are already in progress"]]);
});

test("a connection that newer ones keep overtaking is closed at its deadline", async () => {
  const { clock, connect, send, problems } = await setUpWaiting({ maxHandshakes: 1 });
  let running = await connect("10.0.0.9", ANSWERED);
  await connect("10.0.0.9", DONE);
  await clock.run(1000);
  for (let second = 1; second < 15; second += 2) {
    const next = await connect("10.0.0.9", ANSWERED);
    await send(running, DONE);
    running = next;
    await clock.run(2000);
  }
  assert.deepEqual(problems(), ["its handshake could not start within 15000 ms"]);
});

test("close aborts the waiting connections too", async () => {
  const { clock, stage, connect, problems } = await setUpWaiting({ maxHandshakes: 1 });
  await connect("10.0.0.8");
  const waiting = await connect("10.0.0.9", DONE);
  stage.close();
  await clock.run(60_000);
  assert.notEqual(waiting.error, undefined);
  assert.deepEqual([stage.size, problems()], [0, []]);
});
