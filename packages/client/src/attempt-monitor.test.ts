import assert from "node:assert/strict";
import { test } from "node:test";
import { ADDRESSES, CLIENT_ADDRESS, startNamedServers } from "./testing/harness.ts";
import type { ScriptedServer } from "./testing/scripted-server.ts";

const TIMEOUT_MS = 30_000;
const HOST_TIMEOUT_MS = 10_000;
const NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n";
const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];

/** Starts three servers. `connect` starts a client, and returns the times of its events by type. */
async function start(hosts = ADDRESSES.join(), seed = 1) {
  const rig = await startNamedServers(TIMEOUT_MS);
  const connect = () => {
    const times = { connected: [] as number[], connectFailed: [] as number[] };
    const zk = rig.open(hosts, seed, {
      extensions: false,
      onSessionEvent: ({ type }) => {
        if (type === "connected" || type === "connectFailed") times[type].push(rig.clock.monotonicMs());
      },
    });
    return { zk, ...times };
  };
  const setAll = (fields: Partial<ScriptedServer>): void => {
    for (const server of rig.servers) Object.assign(server, fields);
  };
  return { ...rig, connect, setAll };
}

for (const hosts of [ADDRESSES.join(), "zk"]) {
  for (const fault of ["hangs", "is partitioned"]) {
    test(`a new client of ${hosts} connects after 2 s if its first server ${fault}`, async () => {
      const times = new Set<number | undefined>();
      for (const seed of SEEDS) {
        const { clock, network, servers, connect } = await start(hosts, seed);
        if (fault === "hangs") servers[0]?.setFrozen(true);
        else network.cut(CLIENT_ADDRESS, "10.0.0.1");
        const { connected } = connect();
        await clock.run(TIMEOUT_MS);
        times.add(connected[0]);
      }
      assert.deepEqual(times, new Set([0, 2000]));
    });
  }

  for (const [electionMs, resumesAtMs] of [
    [300, 2000],
    [2800, 3500],
  ] as const) {
    test(`a client of ${hosts} resumes after ${resumesAtMs} ms if replacing a hung leader takes ${electionMs} ms`, async () => {
      for (const seed of SEEDS) {
        const { clock, servers, connect, setAll } = await start(hosts, seed);
        const { connected } = connect();
        await clock.run(2000);
        const follower = servers.find(({ connects }) => connects.length > 0);
        servers.find((server) => server !== follower)?.setFrozen(true);
        setAll({ handshake: "closes", srvr: NOT_SERVING });
        follower?.last.close();
        clock.setTimer(electionMs, () => setAll({ handshake: "grants", srvr: "Mode: follower\n" }));
        await clock.run(TIMEOUT_MS);
        assert.deepEqual(connected, [0, 2000 + resumesAtMs]);
      }
    });
  }
}

for (const [handshakeMs, probes] of [
  [1400, 0],
  [8000, 1],
] as const) {
  test(`if every server needs ${handshakeMs} ms for a handshake, the client waits, and its probe count is ${probes}`, async () => {
    const { clock, servers, attempts, connect } = await start();
    for (const server of servers) {
      server.setFrozen(true);
      clock.setTimer(handshakeMs, () => server.setFrozen(false));
    }
    const { connected, connectFailed } = connect();
    await clock.run(TIMEOUT_MS);
    assert.deepEqual([connected, connectFailed, attempts.length - 1], [[handshakeMs], [], probes]);
  });
}

const doubts: [when: string, fields: Partial<ScriptedServer>, probes: number, hosts?: string][] = [
  ["its server responds to a probe", {}, 2],
  ["no other server is serving", { srvr: NOT_SERVING }, 5],
  ["the others close the probes", { srvr: "" }, 5],
  ["it knows only one address", {}, 0, "10.0.0.1"],
];
for (const [when, fields, probes, hosts] of doubts) {
  test(`an attempt lasts for hostTimeoutMs, with ${probes} probes, if ${when}`, async () => {
    const { clock, attempts, connect, setAll } = await start(hosts);
    setAll({ handshake: "hangs", ...fields });
    const { connectFailed } = connect();
    await clock.run(HOST_TIMEOUT_MS - 1);
    assert.equal(attempts.length - 1, probes);
    await clock.run(1);
    assert.deepEqual(connectFailed, [HOST_TIMEOUT_MS]);
  });
}

test("the client abandons only one attempt until it is connected again", async () => {
  const { clock, servers, connect, setAll } = await start();
  setAll({ handshake: "hangs" });
  const { zk, connectFailed } = connect();
  const freezeOnlyCurrent = (): void => {
    for (const [index, server] of servers.entries()) server.setFrozen(zk.server === `${ADDRESSES[index]}:2181`);
  };
  freezeOnlyCurrent();
  clock.setTimer(2100, freezeOnlyCurrent);
  await clock.run(2000 + HOST_TIMEOUT_MS);
  assert.deepEqual(connectFailed, [2000, 2000 + HOST_TIMEOUT_MS]);
});

test("a probe that times out after the session was granted has no effect", async () => {
  const { clock, servers, connect } = await start();
  const { zk, connected } = connect();
  const own = servers[ADDRESSES.indexOf(zk.server.replace(":2181", ""))] as ScriptedServer;
  own.setFrozen(true);
  clock.setTimer(1700, () => own.connections[0]?.setPaused(false));
  await clock.run(5000);
  assert.deepEqual([connected, own.connections.length], [[1700], 2]);
});
