/**
 * Scenarios in which a follower's disk is full. The follower must exit or wait, and never serve data that it could not
 * store.
 */
import type { DiskOperation } from "@vivarium/core/runtime";
import type { Edit } from "@vivarium/test-support/mutants";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Scenario } from "./scenario.ts";
import { NO_SYNC_FROM_DISK, shortCommittedLog } from "./short-committed-log.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

interface FailurePoint {
  readonly operation: DiskOperation;
  readonly file: RegExp;
  /** Makes the server attempt the disk operation that will fail. */
  readonly provoke: (cluster: SimulatedCluster, victim: ServerNode) => Promise<void>;
  /** A mutation that ignores the failure, and the error that it must cause. */
  readonly ignoreFailure: Edit & { readonly fails: RegExp };
}

const IGNORE_LOG_FAILURE = {
  file: "storage/txn-log-writer.ts",
  from: "if (this.#isStopped) return; this.#isStopped = true; this.#waiting.length = 0;",
  to: "return;",
};

const restart = async (cluster: SimulatedCluster, victim: ServerNode): Promise<void> => {
  cluster.kill(victim);
  await cluster.write(cluster.leader, "/while-it-was-away");
  cluster.start(victim);
};

const POINTS: Readonly<Record<string, FailurePoint>> = {
  "at an append to the log": {
    operation: "write",
    file: /log\./,
    provoke: (cluster) => cluster.writeMany(cluster.leader, "/append", 5),
    ignoreFailure: { ...IGNORE_LOG_FAILURE, fails: /damage in log\.\w+ \(gap/ },
  },
  "when space is reserved for the log": {
    operation: "truncate",
    file: /log\./,
    provoke: async (cluster) => {
      await cluster.write(cluster.leader, "/large", "x".repeat(10_000));
      await cluster.write(cluster.leader, "/next");
    },
    ignoreFailure: { ...IGNORE_LOG_FAILURE, fails: /damage in log\.\w+ \(gap/ },
  },
  "at the leader's snapshot": {
    operation: "write",
    file: /snapshot\.[1-9]/,
    provoke: async (cluster, victim) => {
      cluster.kill(victim);
      await cluster.disks.wipe(victim);
      cluster.start(victim);
    },
    ignoreFailure: {
      file: "storage/snapshot-writer.ts",
      from: 'throw storageErrorFrom(error, path, "writing a snapshot");',
      to: "return { path, zxid: source.zxid, compression };",
      fails: /damage in log\.\w+ \(gap/,
    },
  },
  "at the file of an epoch": {
    operation: "write",
    file: /Epoch/,
    provoke: async (cluster, victim) => {
      const { leader } = cluster;
      cluster.kill(leader);
      await cluster.until("another server leads", () => cluster.servers.some(({ role }) => role === "leader"));
      cluster.start(leader);
      await restart(cluster, victim);
    },
    ignoreFailure: {
      file: "storage/atomic-file.ts",
      from: 'throw storageErrorFrom(error, path, "writing");',
      to: "",
      fails: /damage in currentEpoch \(epoch\)/,
    },
  },
};

export const scenarios: readonly Scenario[] = Object.entries(POINTS).map(
  ([where, { operation, file, provoke, ignoreFailure }]): Scenario => ({
    about: ["full-disk"],
    title: `the disk of a follower is full ${where}`,
    setupEdits: [shortCommittedLog],
    async run() {
      const cluster = await SimulatedCluster.open({
        servers: 5,
        config: () => ["preAllocSize=4", NO_SYNC_FROM_DISK],
      });
      const [victim] = cluster.firstThree;
      await cluster.writeMany(cluster.leader, "/before", 5);
      let failures = 0;
      cluster.disks.fail(victim, (what, path) =>
        what === operation && file.test(path) && ++failures > 0 ? "ENOSPC" : null,
      );
      await provoke(cluster, victim);
      await cluster.until("the follower attempts the write", () => failures > 0, 5000);
      await cluster.advance(1500);
      cluster.disks.fail(victim, null);
      await cluster.waitUntilServing(...cluster.servers);
      await cluster.writeMany(cluster.leader, "/after", 3);
      await cluster.assertConverges();
    },
    mutants: [{ bug: "the failure is ignored", ...ignoreFailure }],
  }),
);
