/**
 * Sessions must not expire because a server stalled. A frozen process simulates any long pause, such as garbage
 * collection.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ping } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { TestCluster } from "../scenarios/test-cluster.ts";
import type { TestClusterOptions } from "../scenarios/topology.ts";

const TIMEOUT_MS = 600;
const PING_MS = TIMEOUT_MS / 3;
/** Much longer than the session timeout, but shorter than syncLimit, so that the leader does not change. */
const STALL_MS = 5 * TIMEOUT_MS;
const SETTINGS = ["tickTime=200", "initLimit=25", "syncLimit=25"];
const LOCAL = ["localSessionsEnabled=true"];

interface Case {
  readonly who: string;
  readonly options?: Partial<TestClusterOptions>;
  readonly settings?: readonly string[];
  /** The id of the client's server. Of three voters, server 3 leads. */
  readonly home: number;
  readonly stalled: readonly number[];
}

const cases: readonly Case[] = [
  { who: "a standalone server", options: { servers: 1 }, home: 1, stalled: [1] },
  { who: "the leader (client on the leader)", home: 3, stalled: [3] },
  { who: "the leader (client on a follower)", home: 1, stalled: [3] },
  { who: "the client's follower", home: 1, stalled: [1] },
  { who: "every member", home: 1, stalled: [1, 2, 3] },
  { who: "the client's observer", options: { observers: 1 }, home: 4, stalled: [4] },
  {
    who: "the client's observer, which syncs from a follower",
    options: { observers: 1 },
    settings: ["observerMasterPort=2191"],
    home: 4,
    stalled: [4],
  },
  { who: "the client's follower (local session)", settings: LOCAL, home: 1, stalled: [1] },
  { who: "the leader (local session on the leader)", settings: LOCAL, home: 3, stalled: [3] },
  {
    who: "the client's follower, with a failure detector for sessions",
    settings: ["failureDetector.sessions=phi warmUp=1", "maxSessionTimeout=1000"],
    home: 1,
    stalled: [1],
  },
];

async function open({ options, settings = [], home, stalled }: Omit<Case, "who">) {
  const cluster = new TestCluster({ rules: {}, ...options, config: () => [...SETTINGS, ...settings] });
  cluster.start(...cluster.servers);
  await cluster.until("all servers serve", () => cluster.servers.every(({ isServing }) => isServing));
  const serverOf = (id: number) => cluster.servers[id - 1] as ServerNode;
  const server = serverOf(home);
  const client = await cluster.rawSession(server, null, TIMEOUT_MS);
  const pingFor = async (ms: number, pinging = client): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += PING_MS) {
      pinging.send(ping);
      await cluster.pass(PING_MS);
    }
  };
  const stall = async (meanwhile: () => Promise<void>): Promise<void> => {
    for (const id of stalled) serverOf(id).machine.freeze();
    await meanwhile();
    for (const id of stalled) serverOf(id).machine.thaw();
  };
  const expired = () => cluster.servers.reduce((sum, one) => sum + cluster.countLogs(one, "session expired"), 0);
  await pingFor(2 * TIMEOUT_MS);
  return { cluster, server, client, pingFor, stall, expired };
}

for (const { who, ...given } of cases) {
  test(`a client that pings keeps its session through a stall of ${who}`, async () => {
    const { client, pingFor, stall, expired } = await open(given);
    await stall(() => pingFor(STALL_MS));
    await pingFor(2 * TIMEOUT_MS);
    assert.deepEqual({ expired: expired(), isClosed: client.isClosed }, { expired: 0, isClosed: false });
  });

  test(`a client that disconnects can resume its session after a stall of ${who}`, async () => {
    const { cluster, server, client, pingFor, stall, expired } = await open(given);
    await pingFor(PING_MS);
    await stall(async () => {
      client.connection.destroy();
      await cluster.pass(STALL_MS);
    });
    await cluster.pass(20);
    const again = await cluster.rawSession(server, client.session, TIMEOUT_MS);
    await pingFor(2 * TIMEOUT_MS, again);
    assert.deepEqual({ expired: expired(), isClosed: again.isClosed }, { expired: 0, isClosed: false });
  });

  test(`a dead session expires despite repeated stalls of ${who}`, async () => {
    const { cluster, stall, expired } = await open(given);
    for (let stalls = 0; stalls < 20 && expired() === 0; stalls++) {
      await stall(() => cluster.pass(STALL_MS));
      await cluster.pass(5);
    }
    assert.equal(expired(), 1);
  });
}

test("the stall of one follower does not delay the expiry of another server's session", async () => {
  const { cluster, stall, expired } = await open({ home: 1, stalled: [2] });
  await stall(() => cluster.until("the session expires", () => expired() === 1, 2 * TIMEOUT_MS));
});

test("the sessions of a follower that never answers again expire after the leader has dropped it", async () => {
  const { cluster, server, expired } = await open({ home: 1, stalled: [] });
  server.machine.freeze();
  await cluster.until("the session expires", () => expired() === 1);
  assert.equal(cluster.countLogs(cluster.leader, "server 1 is silent"), 1);
});

for (const settings of [
  ["nio.sessionlessCnxnTimeout=500"],
  ["failureDetector.connections=phi warmUp=1 marginMs=600"],
]) {
  test(`a server stall does not count towards a connection's idle timeout: ${settings}`, async () => {
    const given = { options: { servers: 1 }, settings, home: 1, stalled: [1] };
    const { cluster, server, stall } = await open(given);
    const client = await cluster.rawSession(server, null, 2 * TIMEOUT_MS);
    for (let i = 0; i < 3; i++) {
      await cluster.pass(2 * PING_MS);
      await client.call(ping);
    }
    await stall(() => cluster.pass(STALL_MS));
    await cluster.pass(20);
    assert.equal(await client.outcome(ping), "OK");
  });
}
