/**
 * Sessions must not expire because a server stalled. A frozen process simulates any long pause, such as garbage
 * collection.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ping } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";
import type { SimulatedClusterOptions } from "../scenarios/topology.ts";

const TIMEOUT_MS = 600;
const PING_MS = TIMEOUT_MS / 3;
/**
 * The duration of a stall: much longer than the session timeout, but shorter than syncLimit, so that the leader does
 * not change.
 */
const STALL_MS = 5 * TIMEOUT_MS;
const SETTINGS = ["tickTime=200", "initLimit=25", "syncLimit=25"];
const LOCAL = ["localSessionsEnabled=true"];

interface Case {
  readonly description: string;
  readonly options?: Partial<SimulatedClusterOptions>;
  readonly settings?: readonly string[];
  /** The id of the client's server. Of three voters, server 3 leads. */
  readonly serverId: number;
  readonly stalledIds: readonly number[];
}

const cases: readonly Case[] = [
  { description: "a standalone server", options: { servers: 1 }, serverId: 1, stalledIds: [1] },
  { description: "the leader (client on the leader)", serverId: 3, stalledIds: [3] },
  { description: "the leader (client on a follower)", serverId: 1, stalledIds: [3] },
  { description: "the client's follower", serverId: 1, stalledIds: [1] },
  { description: "every member", serverId: 1, stalledIds: [1, 2, 3] },
  { description: "the client's observer", options: { observers: 1 }, serverId: 4, stalledIds: [4] },
  {
    description: "the client's observer, which syncs from a follower",
    options: { observers: 1 },
    settings: ["observerMasterPort=2191"],
    serverId: 4,
    stalledIds: [4],
  },
  { description: "the client's follower (local session)", settings: LOCAL, serverId: 1, stalledIds: [1] },
  { description: "the leader (local session on the leader)", settings: LOCAL, serverId: 3, stalledIds: [3] },
  {
    description: "the client's follower, with a failure detector for sessions",
    settings: ["failureDetector.sessions=phi warmUp=1", "maxSessionTimeout=1000"],
    serverId: 1,
    stalledIds: [1],
  },
];

async function open({ options, settings = [], serverId, stalledIds }: Omit<Case, "description">) {
  const cluster = new SimulatedCluster({ ...options, config: () => [...SETTINGS, ...settings] });
  cluster.start(...cluster.servers);
  await cluster.until("all servers serve", () => cluster.servers.every(({ isServing }) => isServing));
  const serverOf = (id: number) => cluster.servers[id - 1] as ServerNode;
  const server = serverOf(serverId);
  const client = await cluster.rawSession(server, null, TIMEOUT_MS);
  const pingFor = async (ms: number, pinging = client): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += PING_MS) {
      pinging.send(ping);
      await cluster.advance(PING_MS);
    }
  };
  const stall = async (duringStall: () => Promise<void>): Promise<void> => {
    for (const id of stalledIds) serverOf(id).machine.freeze();
    await duringStall();
    for (const id of stalledIds) serverOf(id).machine.thaw();
  };
  const countExpired = () => cluster.servers.reduce((sum, member) => sum + member.countEvents("sessionExpired"), 0);
  await pingFor(2 * TIMEOUT_MS);
  return { cluster, server, client, pingFor, stall, countExpired };
}

for (const { description, ...setup } of cases) {
  test(`a client that pings keeps its session through a stall of ${description}`, async () => {
    const { client, pingFor, stall, countExpired } = await open(setup);
    await stall(() => pingFor(STALL_MS));
    await pingFor(2 * TIMEOUT_MS);
    assert.deepEqual({ countExpired: countExpired(), isClosed: client.isClosed }, { countExpired: 0, isClosed: false });
  });

  test(`a client that disconnects can resume its session after a stall of ${description}`, async () => {
    const { cluster, server, client, pingFor, stall, countExpired } = await open(setup);
    await pingFor(PING_MS);
    await stall(async () => {
      client.connection.destroy();
      await cluster.advance(STALL_MS);
    });
    await cluster.advance(20);
    const resumedClient = await cluster.rawSession(server, client.session, TIMEOUT_MS);
    await pingFor(2 * TIMEOUT_MS, resumedClient);
    assert.deepEqual(
      { countExpired: countExpired(), isClosed: resumedClient.isClosed },
      { countExpired: 0, isClosed: false },
    );
  });

  test(`a dead session expires despite repeated stalls of ${description}`, async () => {
    const { cluster, stall, countExpired } = await open(setup);
    for (let stalls = 0; stalls < 20 && countExpired() === 0; stalls++) {
      await stall(() => cluster.advance(STALL_MS));
      await cluster.advance(5);
    }
    assert.equal(countExpired(), 1);
  });
}

test("the stall of one follower does not delay the expiry of another server's session", async () => {
  const { cluster, stall, countExpired } = await open({ serverId: 1, stalledIds: [2] });
  await stall(() => cluster.until("the session expires", () => countExpired() === 1, 2 * TIMEOUT_MS));
});

test("the sessions of a follower that never answers again expire after the leader has dropped it", async () => {
  const { cluster, server, countExpired } = await open({ serverId: 1, stalledIds: [] });
  const learners = cluster.servers.length - 1;
  server.machine.freeze();
  await cluster.until("the session expires", () => countExpired() === 1);
  assert.equal(cluster.leader.running.status().ensemble?.leader?.learners, learners - 1);
});

for (const settings of [
  ["nio.sessionlessCnxnTimeout=500"],
  ["failureDetector.connections=phi warmUp=1 marginMs=600"],
]) {
  test(`a server stall does not count towards a connection's idle timeout: ${settings}`, async () => {
    const setup = { options: { servers: 1 }, settings, serverId: 1, stalledIds: [1] };
    const { cluster, server, stall } = await open(setup);
    const client = await cluster.rawSession(server, null, 2 * TIMEOUT_MS);
    for (let i = 0; i < 3; i++) {
      await cluster.advance(2 * PING_MS);
      await client.call(ping);
    }
    await stall(() => cluster.advance(STALL_MS));
    await cluster.advance(20);
    assert.equal(await client.outcome(ping), "OK");
  });
}
