/**
 * Scenarios for the watches, the requests and the time limits of connections that are held through a leader change. See
 * docs/internals/held-connections.md. S3 is the first leader.
 */
import assert from "node:assert/strict";
import { AddWatchMode, CONFIG_PATH, EventType, QuorumPacketType } from "@vivarium/core/protocol";
import { addWatch, create, exists, getData, type RawClient, reconfig, summarizePackets } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { OPERATOR } from "../ensemble/zoo-cfg.ts";
import { crash, LONG_HOLD, letsCommit, resetLinks, SETTLE_MS } from "./leader-change.ts";
import type { Mutant, Scenario } from "./scenario.ts";
import { NO_SYNC_FROM_DISK, shortCommittedLog } from "./short-committed-log.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

// Watches

/** Opens a session that watches the whole tree. */
async function watcherOn(cluster: SimulatedCluster, server: ServerNode): Promise<RawClient> {
  const client = await cluster.rawSession(server);
  await client.call(addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE));
  client.take();
  return client;
}

const committedEvents: Scenario = {
  about: [],
  title: "a held connection watches changes that its server finds in the tail of its log and in a DIFF",
  async run() {
    const cluster = await SimulatedCluster.open();
    const [s1, s2, s3] = cluster.firstThree;
    await cluster.write(s3, "/before");
    const clients = [await watcherOn(cluster, s1), await watcherOn(cluster, s2)];
    for (const client of clients) await client.call(getData(CONFIG_PATH, true));
    for (const client of clients) client.take();
    cluster.startHoldingBefore(s3, s1, letsCommit);
    await cluster.write(s3, "/tail");
    // This one is in the tail of the next leader's log.
    cluster.startHoldingBefore(s3, s2, letsCommit);
    await cluster.write(s3, "/diff");
    crash(cluster, s3);
    await cluster.advance(SETTLE_MS);
    for (const client of clients) client.send(exists("/diff"));
    await cluster.waitUntilServing();
    await cluster.write(s2, "/after");
    const created = (path: string): string => `event ${EventType.NodeCreated} ${path}`;
    for (const { packets } of clients) {
      const expected = [created("/tail"), created("/diff"), "#3 OK", created("/after")];
      assert.deepEqual(
        summarizePackets(packets),
        expected,
        "each change has one event, before any reply that shows it",
      );
    }
    await cluster.assertConverges();
  },
  mutants: [
    {
      bug: "a held connection drops its events",
      file: "connections/client-connection.ts",
      from: "this.#heldEvents.push(event.packet);",
      to: "",
      fails: /each change has one event/,
    },
    {
      bug: "every term triggers the watches on /zookeeper/config",
      file: "tree/data-tree.ts",
      from: "current?.length === data.length &&",
      to: "false &&",
      fails: /each change has one event/,
    },
  ],
};

const UNCOMMITTED_EVENT = /no event of an uncommitted change is sent/;

const KEPT_WITH_NEW_TREE: Mutant = {
  bug: "held connections outlive their tree",
  file: "service/database.ts",
  from: "this.#options.onReplacingTree?.();",
  to: "",
  // After a TRUNC, the new tree applies the createSession again, which would close the connection too.
  also: [{ file: "connections/client-listener.ts", from: "this.held.closeOnTxn(connection, txn);", to: ";" }],
  fails: UNCOMMITTED_EVENT,
};

interface UncommittedCase extends Pick<Scenario, "mutants" | "setupEdits"> {
  readonly ending: string;
  readonly settings: readonly string[];
  end(cluster: SimulatedCluster, oldLeader: ServerNode): Promise<void>;
}

async function rejoin(cluster: SimulatedCluster, oldLeader: ServerNode): Promise<void> {
  await cluster.writeMany(cluster.leader, "/of-epoch-2-", 3);
  cluster.heal();
  await cluster.waitUntilServing(oldLeader);
}

const UNCOMMITTED_CASES: readonly UncommittedCase[] = [
  { ending: "a TRUNC", settings: [LONG_HOLD], end: rejoin, mutants: [KEPT_WITH_NEW_TREE] },
  {
    ending: "a SNAP",
    settings: [LONG_HOLD, NO_SYNC_FROM_DISK],
    setupEdits: [shortCommittedLog],
    end: rejoin,
    mutants: [KEPT_WITH_NEW_TREE],
  },
  {
    ending: "the time limit",
    settings: [],
    end: (cluster) => cluster.advance(2000),
    mutants: [
      {
        bug: "closing a held connection flushes its events",
        file: "connections/client-connection.ts",
        from: "this.#takeHeldEvents(); this.sendBuffer.close();",
        to: "for (const packet of this.#takeHeldEvents()) this.sendBuffer.notify(packet); this.sendBuffer.close();",
        fails: UNCOMMITTED_EVENT,
      },
    ],
  },
  {
    ending: "read-only mode",
    settings: [LONG_HOLD, "readonlymode.enabled=true"],
    end: (cluster, oldLeader) => cluster.until("read-only mode starts", () => oldLeader.isSynced),
    mutants: [
      {
        bug: "connections stay held in read-only mode",
        file: "ensemble/read-only-service.ts",
        from: 'this.#options.listener.held.closeAll("read_only");',
        to: "",
        fails: /the connection is closed/,
      },
    ],
  },
];

const uncommittedEvents = UNCOMMITTED_CASES.map(
  ({ ending, settings, end, ...edits }): Scenario => ({
    about: [],
    title: `a held connection watches a change that is never committed, until ${ending}`,
    ...edits,
    async run() {
      const cluster = await SimulatedCluster.open({ config: () => settings });
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      const client = await watcherOn(cluster, s3);
      await cluster.logUncommitted(s3, "/uncommitted");
      await cluster.advance(SETTLE_MS);
      resetLinks(cluster, s3);
      await cluster.waitUntilNotServing(s3);
      await cluster.waitUntilServing(s1, s2);
      assert.ok(!client.isClosed, "the connection is held");
      await end(cluster, s3);
      await cluster.advance(SETTLE_MS);
      assert.deepEqual(summarizePackets(client.packets), [], "no event of an uncommitted change is sent");
      assert.ok(client.isClosed, "the connection is closed");
      await cluster.assertConverges();
    },
  }),
);

// Order

const order: readonly Scenario[] = [
  {
    about: [],
    title: "a client writes while its session is closing, and a leadership transfer drops the closeSession",
    async run() {
      const config = () => ["tickTime=2000", "reconfigEnabled=true", "skipACL=yes"];
      const cluster = await SimulatedCluster.open({ config });
      const [s1, s2, s3] = cluster.firstThree;
      const client = await cluster.rawSession(s3);
      const operator = await cluster.rawSession(s3);
      // The leader stops proposing after the drain, and then waits for its successor's answer to a PING.
      let isCommitted = false;
      cluster.startHoldingBefore(s3, s1, ({ type }) => {
        isCommitted ||= type === QuorumPacketType.COMMITANDACTIVATE;
        return isCommitted && type === QuorumPacketType.PING;
      });
      await operator.call(reconfig({ joiningServers: "leader=1" }));
      await cluster.advance(600);
      s3.running.server.closeSession(client.session.sessionId);
      client.send(create("/first"));
      await cluster.advance(5);
      assert.equal(s3.role, "leader");
      cluster.heal();
      await cluster.waitUntilNotServing(s3);
      await cluster.waitUntilServing();
      await cluster.advance(SETTLE_MS);
      client.send(create("/second"));
      await cluster.advance(SETTLE_MS);
      assert.notEqual(await cluster.read(s2, "/second"), null, "the connection continues");
      assert.notEqual(await cluster.read(s2, "/first"), null, "no request is skipped");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the request of a closing session is dropped",
        file: "requests/request-dispatcher.ts",
        from: "return this.#keepUnprocessed(connection);",
        to: "return;",
        fails: /no request is skipped/,
      },
    ],
  },
  {
    about: [],
    title: "a follower rejoins the leader that owns its sessions under its previous quorum connection",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, , s3] = cluster.firstThree;
      const client = await cluster.rawSession(s1);
      await client.call(create("/before"));
      cluster.reset(s1, s3);
      await cluster.waitUntilNotServing(s1);
      await cluster.waitUntilServing();
      await cluster.advance(SETTLE_MS);
      assert.ok(client.isClosed, "no connection continues in the same epoch");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "its connections continue",
        file: "ensemble/connection-hold.ts",
        from: "epoch <= ended.epoch",
        to: "epoch < ended.epoch",
        fails: /no connection continues in the same epoch/,
      },
    ],
  },
];

// Leadership transfer

const TRANSFERS = [
  {
    cause: "SIGTERM",
    async prepare(cluster: SimulatedCluster) {
      return { staying: cluster.followers, begin: () => cluster.leader.shutDown() };
    },
  },
  {
    cause: "a reconfig that names the next leader",
    async prepare(cluster: SimulatedCluster) {
      const { zk } = await cluster.connect(cluster.leader);
      await cluster.waitFor(zk.addAuth("digest", OPERATOR.password));
      return { staying: cluster.servers, begin: () => zk.reconfig({ leader: 1 }) };
    },
  },
  {
    cause: "its disk has stalled",
    async prepare(cluster: SimulatedCluster) {
      const { leader, followers } = cluster;
      return { staying: followers, begin: async () => cluster.disks.setSyncLatency(leader, 5000, /log\./) };
    },
  },
] as const;

const transfers = TRANSFERS.map(
  ({ cause, prepare }): Scenario => ({
    about: [],
    title: `a leader hands over after ${cause}, while clients keep writing`,
    async run() {
      const config = () => ["reconfigEnabled=true", `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`];
      const cluster = await SimulatedCluster.open({ config });
      const [s1] = cluster.firstThree;
      const { staying, begin } = await prepare(cluster);
      const clients: RawClient[] = [];
      for (const server of staying) clients.push(await cluster.rawSession(server));
      for (const server of cluster.servers) cluster.disks.setSyncLatency(server, 5, /log\./);
      const expected: string[] = [];
      const writeUntil = async (condition: () => boolean): Promise<void> => {
        while (!condition() && clients.every(({ isClosed }) => !isClosed)) {
          const xid = expected.length + 1;
          expected.push(`#${xid} OK`);
          for (const [index, client] of clients.entries()) client.send(create(`/n-${index}-${xid}`));
          await cluster.advance(2);
          assert.ok(xid < 1000, "the transfer ends");
        }
      };
      await writeUntil(() => expected.length === 10);
      const transfer = Promise.allSettled([begin()]);
      await writeUntil(() => s1.role === "leader" && staying.every(({ isServing }) => isServing));
      await cluster.advance(4 * SETTLE_MS);
      for (const { packets } of clients) assert.deepEqual(summarizePackets(packets), expected, "no request fails");
      assert.equal((await cluster.waitFor(transfer))[0].status, "fulfilled");
      await cluster.assertConverges();
    },
  }),
);

// Time limits

const HELD_TOO_LONG = /the hold ends on time/;

interface LimitCase {
  readonly title: string;
  readonly serverId: 1 | 3;
  readonly sessionTimeoutMs?: number;
  /** Makes the server's term end. */
  cause(cluster: SimulatedCluster, server: ServerNode): void;
  meanwhile?(cluster: SimulatedCluster): Promise<void>;
  readonly holdMs: number;
  readonly mutant: Omit<Extract<Mutant, { bug: string }>, "fails">;
}

function crashOthers(cluster: SimulatedCluster, server: ServerNode): void {
  crash(cluster, ...cluster.servers.filter((other) => other !== server));
}

const LIMIT_CASES: readonly LimitCase[] = [
  {
    title: "no leader is elected within connectionHoldMs",
    serverId: 1,
    cause: crashOthers,
    holdMs: 2000,
    mutant: {
      bug: "only the session timeout limits a hold",
      file: "connections/held-connections.ts",
      from: "Math.min(term.holdMs,",
      to: "Math.min(Infinity,",
    },
  },
  {
    title: "no leader is elected within a third of a session's timeout",
    serverId: 1,
    sessionTimeoutMs: 1500,
    cause: crashOthers,
    holdMs: 500,
    mutant: {
      bug: "only connectionHoldMs limits a hold",
      file: "connections/held-connections.ts",
      from: "SESSION_TIMEOUT_SHARE * session.timeoutMs",
      to: "Infinity",
    },
  },
  {
    title: "the next term ends before it has continued a held connection",
    serverId: 1,
    cause: (cluster) => crash(cluster, cluster.leader),
    async meanwhile(cluster) {
      const [s1, s2] = cluster.firstThree;
      await cluster.holdBefore(s2, s1, ({ type }) => type === QuorumPacketType.SYNC);
      await cluster.advance(500);
      crash(cluster, s2);
    },
    holdMs: 2000,
    mutant: {
      bug: "the end of every term restarts the hold",
      file: "connections/client-listener.ts",
      from: "connection.isHeld || this.#parked.has(connection)",
      to: '(this.held.forget(connection, "closed"), this.#parked.has(connection))',
    },
  },
  {
    title: "the syncLimit of a partitioned follower runs out",
    serverId: 1,
    cause: (cluster, server) => cluster.isolate(server),
    holdMs: 0,
    mutant: {
      bug: "it holds its connections",
      file: "zab/learner.ts",
      from: "this.isServing ? { hasTimedOut: true } : {}",
      to: "{}",
    },
  },
  {
    title: "the syncLimit of a partitioned leader runs out",
    serverId: 3,
    cause: (cluster, server) => cluster.isolate(server),
    holdMs: 0,
    mutant: {
      bug: "it holds its connections",
      file: "zab/leader.ts",
      from: "this.#hasFollowerTimedOut ? { hasTimedOut: true } : {}",
      to: "{}",
    },
  },
];

const timeLimits = LIMIT_CASES.map(
  ({ title, serverId, sessionTimeoutMs, cause, meanwhile, holdMs, mutant }): Scenario => ({
    about: [],
    title,
    async run() {
      const cluster = await SimulatedCluster.open();
      const server = cluster.servers[serverId - 1] as ServerNode;
      const client = await cluster.rawSession(server, null, sessionTimeoutMs);
      await cluster.advance(SETTLE_MS);
      cause(cluster, server);
      await cluster.waitUntilNotServing(server);
      const { loop } = cluster.sim;
      const endedMs = loop.nowMs;
      await meanwhile?.(cluster);
      await cluster.until("the hold ends on time", () => client.isClosed, 5000);
      const heldMs = loop.nowMs - endedMs;
      assert.ok(Math.abs(heldMs - holdMs) < SETTLE_MS, `the hold ends on time, not after ${heldMs} ms`);
      await cluster.assertConverges();
    },
    mutants: [{ ...mutant, fails: HELD_TOO_LONG }],
  }),
);

export const scenarios: readonly Scenario[] = [
  committedEvents,
  ...uncommittedEvents,
  ...order,
  ...transfers,
  ...timeLimits,
];
