import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientOptions, SessionEvent } from "./index.ts";
import { ADDRESSES, CLIENT_ADDRESS, pauseProcess, startNamedServers } from "./testing/harness.ts";
import type { ScriptedServer } from "./testing/scripted-server.ts";

const TIMEOUT_MS = 30_000;
const READ_TIMEOUT_MS = (TIMEOUT_MS * 2) / 3;
const NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n";
const SEEDS = [1, 2, 3, 4, 5, 6];

/** Connects a client to one of three servers. The times in `events` count from the return of this function. */
async function start(hosts = ADDRESSES.join(), seed = 1, options: ClientOptions = {}) {
  const { clock, network, servers, attempts, open } = await startNamedServers(TIMEOUT_MS);
  const zk = open(hosts, seed, { extensions: false, ...options });
  await clock.run(0);
  const own = servers.find(({ connects }) => connects.length > 0) as ScriptedServer;
  const events: (SessionEvent & { atMs: number })[] = [];
  zk.onSessionEvent((event) => events.push({ ...event, atMs: clock.monotonicMs() }));
  attempts.length = 0;
  const others = servers.filter((server) => server !== own);
  return {
    clock,
    network,
    zk,
    own,
    ownAddress: ADDRESSES[servers.indexOf(own)] as string,
    others,
    attempts,
    events,
    timesOf: (type: SessionEvent["type"]) => events.filter((event) => event.type === type).map(({ atMs }) => atMs),
    write: () => void zk.setData("/a", "").catch(() => undefined),
    freeze(frozen: ScriptedServer[], fromMs: number, untilMs: number): void {
      for (const server of frozen) {
        clock.setTimer(fromMs, () => server.setFrozen(true));
        clock.setTimer(untilMs, () => server.setFrozen(false));
      }
    },
    setOthers(fields: Partial<ScriptedServer>, atMs = 0): void {
      for (const server of others) clock.setTimer(atMs, () => Object.assign(server, fields));
    },
  };
}

type Rig = Awaited<ReturnType<typeof start>>;

const hang = ({ own }: Rig): void => own.setFrozen(true);
const holdResponses = ({ own }: Rig): void => void Object.assign(own, { responds: false, respondsToPings: false });

/** In each case the client sends a write at time 0. */
const departures: [when: string, fault: (rig: Rig) => void, leavesAtMs: number][] = [
  ["its server hangs", hang, 5000],
  ["its server is partitioned", ({ network, ownAddress }) => network.cut(ownAddress, CLIENT_ADDRESS), 5000],
  [
    "the others elect a leader meanwhile",
    (rig) => {
      hang(rig);
      rig.setOthers({ srvr: NOT_SERVING });
      rig.setOthers({ srvr: "Mode: leader\n" }, 3500);
    },
    5000,
  ],
  [
    "the others need 7.5 s to elect a leader",
    (rig) => {
      hang(rig);
      rig.setOthers({ srvr: NOT_SERVING });
      rig.setOthers({ srvr: "Mode: leader\n" }, 7500);
    },
    9000,
  ],
  [
    "its server hangs after it has responded to a probe",
    (rig) => {
      holdResponses(rig);
      rig.freeze([rig.own], 1600, 60_000);
    },
    6500,
  ],
];
for (const [when, fault, leavesAtMs] of departures) {
  for (const hosts of [ADDRESSES.join(), "zk"]) {
    test(`a client of ${hosts} moves its session after ${leavesAtMs} ms if ${when}`, async () => {
      for (const seed of SEEDS) {
        const rig = await start(hosts, seed);
        fault(rig);
        rig.write();
        await rig.clock.run(TIMEOUT_MS);
        const [suspended, connected] = rig.events;
        assert.deepEqual([rig.timesOf("suspended"), rig.timesOf("connected")], [[leavesAtMs], [leavesAtMs]]);
        assert.ok(suspended?.type === "suspended" && connected?.type === "connected" && connected.resumed);
        assert.match(suspended.error.message, /responds neither to requests nor to a probe, but .*:2181 does/);
      }
    });
  }
}

test("the client leaves a hung server for the one that responded, although a third also hangs", async () => {
  for (const seed of SEEDS) {
    const rig = await start(ADDRESSES.join(), seed);
    hang(rig);
    rig.others[0]?.setFrozen(true);
    rig.write();
    await rig.clock.run(6000);
    assert.deepEqual(
      rig.events.map(({ type }) => type),
      ["suspended", "connected"],
    );
  }
});

for (const [when, writeAtMs, leavesAtMs] of [
  ["a write on an idle connection", 700, 5700],
  ["the next ping", 60_000, TIMEOUT_MS / 4 + 5000],
] as const) {
  test(`the wait for a hung server starts with ${when}`, async () => {
    const rig = await start();
    hang(rig);
    rig.clock.setTimer(writeAtMs, rig.write);
    await rig.clock.run(READ_TIMEOUT_MS);
    assert.deepEqual(rig.timesOf("suspended"), [leavesAtMs]);
  });
}

test("the wait continues after a watch event, and further requests do not prolong it", async () => {
  const rig = await start();
  hang(rig);
  rig.write();
  rig.clock.setTimer(1000, () => rig.own.last.notify(3, "/a"));
  rig.clock.setTimer(4000, rig.write);
  await rig.clock.run(READ_TIMEOUT_MS);
  assert.deepEqual(rig.timesOf("suspended"), [6000]);
});

for (const hosts of [ADDRESSES.join(), "zk"]) {
  test(`a client of ${hosts} tries the hung server last, and for only a second`, async () => {
    for (const seed of SEEDS) {
      const rig = await start(hosts, seed);
      hang(rig);
      rig.setOthers({ handshake: "closes" });
      rig.setOthers({ handshake: "grants" }, 5500);
      rig.write();
      await rig.clock.run(6200);
      assert.deepEqual([rig.timesOf("connectFailed"), rig.zk.state], [[5000, 5000, 6000], "connected"]);
    }
  });
}

const longTransactions: [description: string, own: [number, number], others: [number, number]][] = [
  ["its server alone pauses for 4.9 s", [0, 4900], [0, 0]],
  ["all servers pause for 15 s", [0, 15_000], [0, 15_000]],
  ["the leader prepares for 3 s, and then all servers pause", [0, 9000], [3100, 7000]],
  ["the leader prepares for 3 s, and the followers apply in 1.5 s", [0, 6600], [3100, 4600]],
  ...Array.from({ length: 32 }, (_, step): (typeof longTransactions)[number] => {
    const endMs = 2000 + step * 250;
    return [`the others resume after ${endMs} ms, and its server 2.4 s later`, [0, endMs + 2400], [0, endMs]];
  }),
];
test("the client stays during a long transaction", async () => {
  for (const [description, own, others] of longTransactions) {
    const rig = await start();
    rig.freeze([rig.own], ...own);
    rig.freeze(rig.others, ...others);
    rig.write();
    await rig.clock.run(TIMEOUT_MS);
    assert.deepEqual(rig.events, [], description);
  }
});

const withOthers = (fields: Partial<ScriptedServer>) => (rig: Rig) => {
  hang(rig);
  rig.setOthers(fields);
};
const withOwn = (isro: string) => (rig: Rig) => {
  holdResponses(rig);
  rig.own.isro = isro;
};
const doubts: [when: string, fault: (rig: Rig) => void, maxProbes: number, hosts?: string][] = [
  ["its server holds responses back, but responds to probes", withOwn("rw"), 13],
  ["its server does not allow isro", withOwn("isro is not executed because it is not in the whitelist.\n"), 13],
  ["its server closes the probes", withOwn(""), 13],
  [
    "its server refuses the probes",
    (rig) => {
      holdResponses(rig);
      void rig.own.stop();
    },
    13,
  ],
  ["the others are not serving", withOthers({ srvr: NOT_SERVING }), 19],
  ["the others are read-only", withOthers({ srvr: "Mode: read-only\n" }), 19],
  ["the others close the probes", withOthers({ srvr: "" }), 6],
  ["all servers hang", ({ freeze, own, others }) => freeze([own, ...others], 0, 60_000), 6],
  ["it knows only one address", hang, 0, "10.0.0.1"],
];
for (const [when, fault, maxProbes, hosts] of doubts) {
  test(`the client waits for 2/3 of the timeout, with at most ${maxProbes} probes, if ${when}`, async () => {
    const rig = await start(hosts);
    fault(rig);
    rig.write();
    await rig.clock.run(READ_TIMEOUT_MS - 1);
    assert.ok(rig.attempts.length <= maxProbes, `${rig.attempts.length} probes`);
    await rig.clock.run(1);
    assert.deepEqual(rig.timesOf("suspended"), [READ_TIMEOUT_MS]);
  });
}

test("a probe that fails because the server is unreachable is not a sign of life", async () => {
  const { clock, network, open } = await startNamedServers(TIMEOUT_MS);
  const host = network.host(CLIENT_ADDRESS);
  const zk = open(ADDRESSES.join(), 1, {
    network: { connect: (target) => host.connect({ ...target, timeoutMs: 700 }) },
  });
  await clock.run(0);
  network.cut(CLIENT_ADDRESS, zk.server.replace(":2181", ""));
  void zk.exists("/");
  await clock.run(5000);
  assert.equal(zk.counters.connects, 2);
});

test("a pause of the client's process does not count against the server", async () => {
  const rig = await start();
  // The server's response is read just after the timer that would otherwise end the connection.
  rig.freeze([rig.own], 0, 5001);
  rig.write();
  await rig.clock.run(4500);
  pauseProcess(rig.clock, 3000);
  await rig.clock.run(10_000);
  assert.deepEqual(rig.events, []);
});

test("the client sends no probe while responses arrive, or while it is idle", async () => {
  const rig = await start();
  for (let count = 0; count < 10; count++) {
    rig.freeze([rig.own], 0, 1400);
    rig.write();
    await rig.clock.run(1401);
  }
  await rig.clock.run(2 * TIMEOUT_MS);
  assert.deepEqual(rig.attempts, []);
});

test("a failure detector can leave before the probes do", async () => {
  const rig = await start(ADDRESSES.join(), 1, { failureDetector: { kind: "fixed", marginMs: 300, warmUp: 1 } });
  rig.write();
  await rig.clock.run(0);
  hang(rig);
  rig.write();
  await rig.clock.run(1000);
  assert.deepEqual([rig.timesOf("suspended").length, rig.zk.state], [1, "connected"]);
});

test("closing the client closes its probes and cancels their timers", async () => {
  const rig = await start(ADDRESSES.join(), 1, { hostTimeoutMs: 100 });
  const servers = [rig.own, ...rig.others];
  for (const server of servers) server.setFrozen(true);
  rig.write();
  await rig.clock.run(2100);
  const countOpen = () => servers.flatMap(({ connections }) => connections).filter(({ isClosed }) => !isClosed).length;
  assert.equal(countOpen(), 3);
  await Promise.all([rig.zk.close(), rig.clock.run(101)]);
  assert.deepEqual([countOpen(), rig.clock.nextDueMs()], [0, null]);
});
