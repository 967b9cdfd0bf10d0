/** Scenarios for sessions, ephemeral nodes and watches. S3 is the first leader. */
import assert from "node:assert/strict";
import { CREATOR_ALL_ACL, CreateMode } from "@vivarium/client";
import { closeSession, create, ping, type RawClient } from "@vivarium/test-support";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const NONE = -1;

export const scenarios: readonly Scenario[] = [
  {
    about: ["ZOOKEEPER-1367"],
    title: "a new leader learned of a session in a sync, and its client never reconnects",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      cluster.kill(s2);
      const client = await cluster.rawSession(s1, null, 2000);
      createEphemeral(client, "/ephemeral");
      await cluster.until("it is created", () => client.replies.length > 0);
      cluster.start(s2);
      await cluster.waitUntilServing(s2);
      cluster.kill(s3);
      await cluster.waitUntilServing(s1, s2);
      assert.equal(cluster.leader, s2);
      const isGone = (): boolean => s2.running.server.tree.nodes.findPath("/ephemeral") === NONE;
      await cluster.until("the session has expired", isGone, 5000);
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-1496"],
    title: "a session creates an ephemeral while its expiry is being committed",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, , s3] = cluster.firstThree;
      const client = await cluster.rawSession(s1, null, 800);
      for (const server of cluster.servers) cluster.disks.setSyncLatency(server, 100, /log\./);
      await cluster.until("it expires", () => s3.countEvents("sessionExpired") > 0, 5000);
      createEphemeral(client, "/ephemeral");
      await cluster.advance(500);
      await cluster.assertConverges();
      assert.equal(await cluster.read(s1, "/ephemeral"), null);
    },
    mutants: [
      {
        bug: "the session stays valid until its closeSession is applied",
        file: "sessions/session-tracker.ts",
        from: "for (const session of due) session.closing = true;",
        to: "",
        also: [
          {
            file: "requests/leader-path.ts",
            from: "if (write.type === OpCode.closeSession) this.#sessions.setClosing(write.sessionId);",
            to: "",
          },
        ],
        fails: /a closed session creates nothing/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2926", "ZOOKEEPER-3471"],
    title: "a client with a local session creates an ephemeral, moves to another server, and stops pinging",
    async run() {
      const config = (): string[] => ["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true"];
      const cluster = await SimulatedCluster.open({ config });
      const [s1, s2] = cluster.firstThree;
      const client = await cluster.rawSession(s1, null, 800);
      createEphemeral(client, "/ephemeral");
      await cluster.until("it is created", () => client.replies[0]?.err === 0);
      await stayAlive(cluster, client, 2000);
      assert.ok(!client.isClosed, "the session stays connected");
      const moved = await cluster.rawSession(s2, client.session, 800);
      await stayAlive(cluster, moved, 2000);
      assert.equal(await cluster.read(s1, "/ephemeral"), "");
      const isGone = (): boolean => s1.running.server.tree.nodes.findPath("/ephemeral") === NONE;
      await cluster.until("the session has expired", isGone, 5000);
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-558"],
    title: "a client closes its session and waits",
    async run() {
      const cluster = await SimulatedCluster.open();
      for (const server of cluster.servers) {
        const client = await cluster.rawSession(server);
        const xid = client.send(closeSession);
        await cluster.until("the connection is closed", () => client.isClosed, 1000);
        assert.equal(client.replyTo(xid)?.err, 0, "the reply precedes the close");
      }
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-1412"],
    title: "a client sets a watch, loses its connection, and misses the next change",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2] = cluster.firstThree;
      const writer = await cluster.connect(s2);
      await cluster.waitFor(writer.zk.create("/n", "old"));
      const { zk, machine } = await cluster.connect(s1);
      await cluster.advance(20);
      let events = 0;
      await cluster.waitFor(zk.getData("/n", { watch: () => events++ }));
      const { network } = cluster.sim;
      network.partition(machine, s1.machine);
      network.reset(machine, s1.machine);
      await cluster.waitFor(writer.zk.setData("/n", "new"));
      await cluster.advance(20);
      network.heal(machine, s1.machine);
      await cluster.until("the watch fires", () => events > 0, 5000);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "replies carry a zxid that is not applied yet",
        file: "service/zookeeper-server.ts",
        from: "lastProcessedZxid: () => tree.lastProcessedZxid,",
        to: "lastProcessedZxid: () => tree.lastProcessedZxid + 1,",
        fails: /the watch fires: not within/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-4799"],
    title: "a watch waits for a node that its client may not read",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2] = cluster.firstThree;
      const unauthorized = await cluster.connect(s1);
      let events = 0;
      await cluster.waitFor(unauthorized.zk.exists("/secret", { watch: () => events++ }));
      const owner = await cluster.connect(s2);
      await cluster.waitFor(owner.zk.addAuth("digest", "me:secret"));
      await cluster.waitFor(owner.zk.create("/secret", "", { acl: CREATOR_ALL_ACL }));
      await cluster.advance(100);
      assert.equal(events, 0, "no event is sent for an unreadable node");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "watch events skip the ACL check",
        file: "service/zookeeper-server.ts",
        from: "return acl !== undefined && this.auth.permits(this.tree, { path, acl }, Perms.READ, authInfo, work);",
        to: "return true;",
        fails: /no event is sent for an unreadable node/,
      },
    ],
  },
  {
    about: ["ttl-nodes-with-extended-types-disabled"],
    title: "a leader without TTL support mistakes a TTL node for an orphaned ephemeral",
    async run() {
      const cluster = new SimulatedCluster({ config: (id) => (id === 3 ? [] : ["extendedTypesEnabled=true"]) });
      const [s1, s2, s3] = cluster.firstThree;
      cluster.disks.initialize(s1, s2);
      cluster.start(s1, s2);
      await cluster.waitUntilServing(s1, s2);
      const { zk } = await cluster.connect(s2);
      await cluster.waitFor(zk.create("/ttl", "", { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: 1_000_000 }));
      cluster.start(s3);
      await cluster.waitUntilServing(s3);
      cluster.kill(s1, s2);
      await cluster.waitUntilNotServing(s3);
      cluster.start(s1);
      await cluster.waitUntilServing(s1, s3);
      assert.equal(cluster.leader, s3);
      await cluster.write(s1, "/after");
      const [one, other] = [s1, s3].map(({ running }) => running.server.tree.digest());
      assert.equal(one, other, "all servers have the same digest");
    },
    mutants: [
      {
        bug: "it deletes the node in its own tree",
        file: "ensemble/leader/serving-leader.ts",
        from: "server.sessionCloser.closeOrphaned();",
        to: "server.tree.removeOrphanedEphemerals();",
        fails: /all servers have the same digest|the tree differs|equal digest/,
      },
    ],
  },
];

async function stayAlive(cluster: SimulatedCluster, client: RawClient, ms: number): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 200) {
    client.send(ping);
    await cluster.advance(200);
  }
}

function createEphemeral(client: RawClient, path: string): number {
  return client.send(create(path, { mode: CreateMode.EPHEMERAL }));
}
