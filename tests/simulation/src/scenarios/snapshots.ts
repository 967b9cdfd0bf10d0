/** Ensemble scenarios for snapshots that a learner receives or keeps. S3 is the first leader. */
import assert from "node:assert/strict";
import { QuorumPacketType, type Txn, type Zxid } from "@vivarium/core/protocol";
import { Storage } from "@vivarium/server/internal/storage";
import { DataTree, SnapshotLoader } from "@vivarium/server/internal/tree";
import type { Edit } from "@vivarium/test-support/mutants";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Scenario } from "./scenario.ts";
import { NO_SYNC_FROM_DISK, shortCommittedLog } from "./short-committed-log.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const APPLY_MS = 20;

/** Makes a leader apply committed transactions after a delay. */
const slowToApply: Edit = {
  file: "ensemble/leader/leader-term.ts",
  from: "this.server?.committer.commit(output.zxid);",
  to: `this.#peer.environment.clock.setTimer(${APPLY_MS}, () => {
    this.server?.committer.commit(output.zxid);
    this.server?.committer.applyCommitted();
  });`,
};

export const scenarios: readonly Scenario[] = [
  {
    about: ["election-waits-for-a-snapshot"],
    title: "a leader dies while the others write snapshots to slow disks",
    async run() {
      const cluster = await SimulatedCluster.open({ config: () => ["snapCount=10"] });
      const [s1, s2, s3] = cluster.firstThree;
      const countSnapshots = () =>
        s1.running.status().stats.snapshots.count + s2.running.status().stats.snapshots.count;
      for (const server of cluster.firstThree) cluster.disks.setSyncLatency(server, 60_000, /snapshot/);
      const before = countSnapshots();
      await cluster.writeMany(s3, "/n", 12);
      cluster.kill(s3);
      await cluster.until("the others serve", () => s1.isServing && s2.role === "leader", 3000);
      assert.equal(countSnapshots(), before, "the snapshots were still being written");
      await cluster.write(s1, "/next");
      await cluster.assertConverges();
    },
  },
  {
    about: ["ZOOKEEPER-1549", "ZOOKEEPER-4837"],
    title: "a server has a snapshot of an uncommitted transaction",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [, , s3] = cluster.firstThree;
      await cluster.write(s3, "/before");
      await cluster.logUncommitted(s3, "/alone");
      await cluster.advance(50);
      cluster.kill(s3);
      await cluster.disks.withDisk(s3, () => snapshotEntireLog(cluster, s3));
      assert.equal((await cluster.disks.filesWith(s3, "/alone")).length, 2);
      await cluster.advanceEpochWithout(s3);
      cluster.start(s3);
      await cluster.waitUntilServing(s3);
      await cluster.advance(500);
      assert.deepEqual(await cluster.disks.filesWith(s3, "/alone"), []);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "TRUNC leaves snapshots alone",
        file: "storage/truncation.ts",
        from: "snapshots.filter((snapshot) => snapshot.zxid > zxid)",
        to: "[]",
        fails: /s3 serve: not within/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-3104", "ZOOKEEPER-3589"],
    title: "a write is committed but not yet applied when a snapshot for a follower starts",
    setupEdits: [shortCommittedLog, slowToApply],
    async run() {
      const cluster = await SimulatedCluster.open({ config: () => [NO_SYNC_FROM_DISK] });
      const [s1, , s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.disks.wipe(s1);
      await cluster.writeMany(s3, "/before", 3);
      cluster.start(s1);
      await cluster.holdBefore(s1, s3, ({ type }) => type === QuorumPacketType.ACKEPOCH);
      await cluster.writeWithoutWaiting(s3, "/committed");
      await cluster.advance(APPLY_MS / 2);
      cluster.heal();
      await cluster.waitUntilServing(s1);
      assert.equal(await cluster.read(s1, "/committed"), "");
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the snapshot is labeled with the last committed zxid",
        file: "zab/learner-sync.ts",
        from: "const zxid = committedLog.keepAfter;",
        to: "const zxid = committedLog.last;",
        fails: /equal zxid, equal digest/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-3642"],
    title: "the connection breaks between a snapshot and NEWLEADER",
    setupEdits: [shortCommittedLog],
    async run() {
      const cluster = await SimulatedCluster.open({ config: () => [NO_SYNC_FROM_DISK] });
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.disks.wipe(s1);
      await cluster.writeMany(s3, "/before", 3);
      cluster.start(s1);
      await cluster.holdBefore(s3, s1, ({ type }) => type === QuorumPacketType.NEWLEADER);
      await cluster.advance(5);
      cluster.reset(s1, s3);
      await cluster.advance(20);
      cluster.heal();
      await cluster.waitUntilServing(s1);
      cluster.kill(s2);
      await cluster.write(s3, "/after");
      cluster.powerOff(s1, s3);
      cluster.start(s1, s2);
      await cluster.waitUntilServing(s1, s2);
      await cluster.assertConverges();
    },
    mutants: [{ without: "discardUnstoredSnapshot", fails: /a transaction follows the one before it/ }],
  },
  {
    about: ["ZOOKEEPER-2872"],
    title: "the power fails after transactions that follow a leader's snapshot",
    setupEdits: [shortCommittedLog],
    async run() {
      const cluster = await SimulatedCluster.open({ config: () => [NO_SYNC_FROM_DISK] });
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.writeMany(s3, "/in-the-snapshot", 5);
      cluster.start(s1);
      await cluster.waitUntilServing(s1);
      cluster.kill(s2);
      await cluster.write(s3, "/in-the-log");
      cluster.powerOff(s1, s3);
      cluster.start(s1, s2);
      await cluster.waitUntilServing(s1, s2);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the snapshot is not synced",
        file: "storage/snapshot-writer.ts",
        from: "await file.write(gathered.written(), position); await file.datasync();",
        to: "await file.write(gathered.written(), position);",
        fails: /\(gap from 0x0 to 0x100000006\)/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-3781"],
    title: "a new ensemble restarts before its first periodic snapshot",
    async run() {
      const cluster = await SimulatedCluster.open();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/n");
      cluster.kill(s1, s2, s3);
      await cluster.assertConverges();
    },
  },
];

/** Snapshots everything in the log, committed or not, as older Apache servers do when they become leader. */
async function snapshotEntireLog(cluster: SimulatedCluster, { machine }: ServerNode): Promise<void> {
  const storage = await cluster.waitFor(
    Storage.open({
      disk: machine.disk,
      clock: machine.clock,
      random: cluster.sim.stream("programs"),
      dataDir: "/data",
      holder: "the test",
      onFlushed: () => {},
      onFatal: (error) => assert.fail(error),
      onSnapshotDue: () => {},
      onWarning: () => {},
    }),
  );
  const options = { extendedTypes: false, emulate353Ttl: false, digest: true };
  const { state } = await cluster.waitFor(
    storage.recover({
      createEmpty: () => new DataTree(options),
      createSink: (zxid: Zxid) => new SnapshotLoader(options, zxid),
      apply: (tree: DataTree, txn: Txn) => void tree.apply(txn),
    }),
  );
  await cluster.waitFor(storage.takeSnapshot(state.snapshotSource()));
  await cluster.waitFor(storage.close());
}
