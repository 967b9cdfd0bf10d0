/** Scenarios in which a transaction or an epoch could be acknowledged before it is durable. S3 is the first leader. */
import assert from "node:assert/strict";
import { QuorumPacketType, zxidCounter } from "@vivarium/core/protocol";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const LOG = /log\./;

export const scenarios: readonly Scenario[] = [
  {
    about: ["ZOOKEEPER-4643", "ZOOKEEPER-4785"],
    title: "a follower loses power between storing the epoch and the transactions of its sync",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      cluster.kill(s1);
      await cluster.write(s3, "/committed");
      cluster.kill(s2);
      await cluster.waitUntilNotServing(s3);
      cluster.disks.crashWhenStored(s1, /currentEpoch/);
      cluster.disks.setSyncLatency(s1, 300, LOG);
      cluster.start(s1);
      await cluster.until("the server crashes", () => s1.isDown);
      cluster.disks.setSyncLatency(s1, 0);
      cluster.kill(s3);
      cluster.start(s1, s2);
      await cluster.waitUntilServing(s1, s2);
      await cluster.write(s2, "/after");
      await cluster.assertConverges();
    },
    mutants: [{ without: "epochAfterData", fails: /committed transactions survive/ }],
  },
  {
    about: ["ZOOKEEPER-3911", "ZOOKEEPER-2678", "ZOOKEEPER-3023", "ZOOKEEPER-4646"],
    title: "a follower loses power after its leader starts serving a transaction that only the leader had logged",
    async run() {
      // A logged resumption would make the read wait for the follower's disk.
      const cluster = await SimulatedCluster.open({ config: () => ["connectionHoldMs=0"] });
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      await cluster.logUncommitted(s3, "/logged-alone");
      await cluster.waitUntilNotServing(s3);
      cluster.kill(s1, s2);
      cluster.heal();
      cluster.disks.setSyncLatency(s1, 500, LOG);
      cluster.start(s1);
      await cluster.waitUntilServing(s3);
      assert.equal(await cluster.read(s3, "/logged-alone"), "");
      cluster.powerOff(s1, s3);
      cluster.start(s1, s2);
      await cluster.waitUntilServing(s1, s2);
      assert.equal(await cluster.read(s2, "/logged-alone"), "", "what a client has read survives");
      await cluster.assertConverges();
    },
    mutants: [{ without: "newLeaderAckAfterFlush", fails: /committed transactions survive/ }],
  },
  {
    about: ["ZOOKEEPER-4646"],
    title: "a follower loses power before a proposal is on its disk",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s2);
      cluster.disks.setSyncLatency(s1, 300, LOG);
      await cluster.write(s3, "/acknowledged");
      cluster.powerOff(s1, s3);
      cluster.start(s1, s2);
      await cluster.waitUntilServing(s1, s2);
      await cluster.assertConverges();
    },
    mutants: [{ without: "ackAfterFlush", fails: /committed transactions survive/ }],
  },
  {
    about: ["ZOOKEEPER-4685"],
    title: "a proposal in flight needs the acknowledgement of a follower that is joining",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.write(s3, "/before");
      cluster.partitionOneWay(s2, s3);
      const before = cluster.committedHistory.lastZxid;
      await cluster.writeWithoutWaiting(s3, "/under-way");
      cluster.start(s1);
      // S2 commits it early, so only the leader shows whether the ACK of S1 counts.
      await cluster.until("the proposal is committed", () => s3.running.server.tree.lastProcessedZxid > before, 600);
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-4394"],
    title: "a proposal sent before NEWLEADER is committed between NEWLEADER and UPTODATE",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.write(s3, "/before");
      const isAckOfProposal = ({ type, zxid }: { type: number; zxid: number }): boolean =>
        type === QuorumPacketType.ACK && zxidCounter(zxid) > 0;
      const proposal = cluster.startHoldingBefore(s2, s3, isAckOfProposal);
      await cluster.writeWithoutWaiting(s3, "/under-way");
      await cluster.until("only the leader has acknowledged the proposal", () => proposal() !== null);
      cluster.start(s1);
      await cluster.holdBefore(s1, s3, ({ type }) => type === QuorumPacketType.ACK);
      cluster.sim.network.heal(s2.machine, s3.machine);
      await cluster.advance(20);
      cluster.heal();
      await cluster.waitUntilServing(s1);
      assert.equal(s1.countEvents("termEnded"), 0, "the sync succeeds at the first try");
      await cluster.assertConverges();
    },
    mutants: [{ without: "keepUncommittedAtNewLeader", fails: /the sync succeeds at the first try/ }],
  },
  {
    about: ["ZOOKEEPER-4925"],
    title: "a server that received transactions in a sync later sends them to another server",
    async run() {
      const cluster = await SimulatedCluster.open({ servers: 5 });
      const [s1, s2, s3, s4, s5] = cluster.servers as [Server, Server, Server, Server, Server];
      await cluster.write(s5, "/before");
      cluster.kill(s1);
      await cluster.writeMany(s5, "/first", 5);
      cluster.kill(s4);
      await cluster.writeMany(s5, "/second", 5);
      cluster.start(s4);
      await cluster.waitUntilServing(s4);
      // S4 now receives live proposals. Without the syncJoinsCommittedLog rule, its committed log would have a gap
      // where the synced transactions belong.
      await cluster.writeMany(s5, "/third", 5);
      cluster.kill(s5);
      await cluster.waitUntilServing(s2, s3, s4);
      assert.equal(cluster.leader, s4);
      cluster.start(s1);
      await cluster.waitUntilServing(s1);
      await cluster.assertConverges();
    },
    mutants: [{ without: "syncJoinsCommittedLog", fails: /committed prefixes agree|serve: not within/ }],
  },
  {
    about: ["ZOOKEEPER-1653", "ZOOKEEPER-2354", "ZOOKEEPER-4269"],
    title: "a follower loses power between storing a new epoch's transactions and the epoch itself",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, , s3] = cluster.firstThree;
      cluster.kill(s1);
      cluster.kill(s3);
      cluster.start(s3);
      await cluster.waitUntilServing(s3);
      await cluster.write(s3, "/of-epoch-2");
      cluster.disks.crashAt(s1, "before", (operation, path) => operation === "rename" && /currentEpoch/.test(path));
      cluster.start(s1);
      await cluster.until("the server crashes", () => s1.isDown);
      cluster.start(s1);
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-1282", "ZOOKEEPER-1291"],
    title: "a follower loses power before the epoch that it acknowledges is on its disk",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      cluster.kill(s1, s2, s3);
      cluster.start(s2, s3);
      await cluster.waitUntilServing(s2, s3);
      await cluster.write(s3, "/of-both");
      cluster.partitionOneWay(s3, s2);
      cluster.disks.setSyncLatency(s1, 500, /currentEpoch/);
      cluster.start(s1);
      await cluster.write(s3, "/of-epoch-2");
      cluster.powerOff(s1, s3);
      await cluster.waitUntilNotServing(s2);
      cluster.heal();
      cluster.start(s1);
      await cluster.waitUntilServing(s1, s2);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "NEWLEADER is acknowledged while the epoch is being written",
        file: "zab/learner.ts",
        from: 'this.#busy = "currentEpochStored"; this.#outputs.push({ type: "storeCurrentEpoch", epoch: this.#epoch });',
        to: 'this.#outputs.push({ type: "storeCurrentEpoch", epoch: this.#epoch }); this.#ackNewLeader();',
        also: [{ file: "zab/learner.ts", from: "return this.#ackNewLeader();", to: "return;" }],
        fails: /currentEpoch is durable before NEWLEADER is acknowledged/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2845"],
    title: "a former leader with an uncommitted transaction rejoins without restarting",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [, , s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      await cluster.logUncommitted(s3, "/alone");
      await cluster.waitUntilNotServing(s3);
      await cluster.advanceEpochWithout(s3);
      await cluster.waitUntilServing(s3);
      assert.equal(await cluster.read(s3, "/alone"), null);
      assert.deepEqual(await cluster.disks.filesWith(s3, "/alone"), []);
      cluster.kill(s3);
      cluster.start(s3);
      await cluster.waitUntilServing(s3);
      assert.equal(await cluster.read(s3, "/alone"), null);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the log's tail is not replayed before the next vote",
        file: "ensemble/term-cycle.ts",
        from: "await memberLog.applyTail();",
        to: "",
        fails: /log\.1/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-4882", "ZOOKEEPER-4712", "ZOOKEEPER-4541"],
    title: "a sync of a follower's log hangs and then fails, once",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, , s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      cluster.disks.setSyncLatency(s1, 300, LOG);
      await cluster.writeMany(s3, "/meanwhile", 10);
      let failures = 1;
      cluster.disks.fail(s1, (operation, path) => {
        return operation === "datasync" && LOG.test(path) && failures-- > 0 ? "EIO" : null;
      });
      await cluster.advance(1000);
      cluster.disks.setSyncLatency(s1, 0);
      await cluster.waitUntilServing();
      assert.equal(await cluster.read(s1, "/meanwhile9"), "");
      await cluster.writeMany(s3, "/after", 10);
      cluster.kill(s1);
      cluster.start(s1);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "a batch that could not be written is ignored",
        file: "storage/txn-log-writer.ts",
        from: "if (this.#isStopped) return; this.#isStopped = true; this.#waiting.length = 0;",
        to: "return;",
        fails: /\(gap from 0x100000002 to 0x100000003\)/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2247"],
    title: "another server takes over when the leader cannot write its log",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s2, "/before");
      await cluster.write(s3, "/before-too");
      cluster.disks.fail(s3, (operation, path) => (operation === "write" && LOG.test(path) ? "ENOSPC" : null));
      await cluster.writeWithoutWaiting(s3, "/refused");
      await cluster.until("another server leads", () => [s1, s2].some(({ role }) => role === "leader"), 10_000);
      await cluster.write(s2, "/after");
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-3701"],
    title: "a log cannot be truncated",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      await cluster.logUncommitted(s3, "/alone");
      await cluster.waitUntilNotServing(s3);
      await cluster.waitUntilServing(s1, s2);
      await cluster.write(s2, "/of-epoch-2");
      cluster.disks.fail(s3, (operation) => (operation === "truncate" ? "ENOSPC" : null));
      cluster.heal();
      await cluster.advance(5000);
      assert.ok(!s3.isServing, "a server that could not truncate its log does not serve");
      await cluster.assertConverges();
      assert.equal(await cluster.read(s3, "/alone"), null);
    },
    mutants: [
      {
        bug: "the failure is ignored",
        file: "storage/truncation.ts",
        from: 'throw storageErrorFrom(error, directories.logs, "truncating the log");',
        to: "",
        also: [{ file: "zab/learner.ts", from: "if (zxid !== this.#target) {", to: "if (false) {" }],
        fails: /committed prefixes agree/,
      },
    ],
  },
];

type Server = SimulatedCluster["leader"];
