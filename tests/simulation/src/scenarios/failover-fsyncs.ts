/** Scenarios for the order of the writes of a failover. See "The fsyncs of a failover" in docs/internals/zab.md. */
import assert from "node:assert/strict";
import type { DiskOperation } from "@vivarium/core/runtime";
import { DataDirectories, LogContinuity, readEpochs, readSessionSecret } from "@vivarium/server/internal/storage";
import type { ServerNode } from "../ensemble/server-node.ts";
import { offlineDisk } from "../environment/offline-disk.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

export const SECRET = "session.generateSecret=true";
export const LOG_DIRECTORY = "dataLogDir=/logs";
export const FSYNC_MS = 100;
const UNFINISHED_EPOCH = "/data/version-2/currentEpoch.tmp";

export interface Failover {
  readonly settings?: readonly string[];
  /** Whether S1 lacks the last write, and so needs a DIFF. */
  readonly isBehind?: boolean;
}

const isFsync = (operation: DiskOperation): boolean => operation === "datasync" || operation === "syncDirectory";

/** Kills the first leader, S3, and slows every fsync down. S2 will lead epoch 2, and S1 will follow it. */
export async function beginFailover({ settings = [], isBehind = false }: Failover): Promise<SimulatedCluster> {
  const config = ["tickTime=2000", "watermarkInterval=60000", "session.generateSecret=false", ...settings];
  const cluster = await SimulatedCluster.open({ config: () => config });
  const [s1, s2, s3] = cluster.firstThree;
  await cluster.write(s3, "/before");
  if (isBehind) cluster.partitionOneWay(s3, s1);
  await cluster.write(s3, "/acknowledged");
  for (const { machine } of [s1, s2]) machine.disk.latencyMs = (operation) => (isFsync(operation) ? FSYNC_MS : 0);
  cluster.kill(s3);
  cluster.reset(s1, s3);
  cluster.heal();
  return cluster;
}

/** What the files of a server with {@link LOG_DIRECTORY} say. */
async function filesOf({ machine }: ServerNode) {
  const disk = offlineDisk(machine.disk.contents());
  const directories = new DataDirectories({ dataDir: "/data", dataLogDir: "/logs" });
  const { watermark, hasForeignEpoch } = await LogContinuity.read(disk, directories);
  const { currentEpoch } = await readEpochs(disk, directories.snapshots);
  return { watermark, hasForeignEpoch, currentEpoch, secret: await readSessionSecret(disk, directories.snapshots) };
}

/** @param lastZxid the end of the history with which epoch 2 begins */
async function checkFiles(server: ServerNode, lastZxid: number): Promise<void> {
  const { watermark, hasForeignEpoch, currentEpoch, secret } = await filesOf(server);
  assert.ok(!hasForeignEpoch, "the watermark knows of every stored epoch");
  if (currentEpoch < 2) return;
  assert.equal(watermark?.zxid, lastZxid, "the watermark covers the history of currentEpoch");
  assert.equal(secret?.epoch, 2, "the secret precedes currentEpoch");
}

/** Cuts the power of one server after each file that it replaces during a failover, in turn. */
async function cutPowerAtEachStep(serverId: number, { slowFile }: { slowFile: RegExp }): Promise<void> {
  for (let operationsLeft = 0, hasCrashed = true; hasCrashed; operationsLeft++) {
    const cluster = await beginFailover({ settings: [SECRET, LOG_DIRECTORY], isBehind: true });
    const [s1, s2] = cluster.firstThree;
    const server = serverId === s1.id ? s1 : s2;
    const { disk } = server.machine;
    const lastZxid = s2.highestZxid;
    // A write that does not wait for this file overtakes it.
    disk.stallMs = (operation, path) => (operation === "datasync" && slowFile.test(path) ? 3 * FSYNC_MS : 0);
    const matches = (operation: DiskOperation): boolean => operation === "syncDirectory";
    disk.crashPoint = { operationsLeft, after: true, matches, crash: () => cluster.powerOff(server) };
    await cluster.until("a crash or a new epoch", () => server.isDown || server.countEvents("serving") > 1);
    hasCrashed = server.isDown;
    if (hasCrashed) await checkFiles(server, lastZxid);
    disk.stallMs = () => 0;
    await cluster.assertConverges();
  }
}

const unfinishedRename: Scenario = {
  about: [],
  title: "a follower is killed after it has written currentEpoch.tmp, but before its watermark covers the sync",
  async run() {
    const cluster = await beginFailover({ settings: [SECRET, LOG_DIRECTORY] });
    const [s1, s2, s3] = cluster.firstThree;
    const { disk } = s1.machine;
    cluster.kill(s1);
    cluster.start(s3);
    await cluster.waitUntilServing(s2, s3);
    await cluster.write(s3, "/of-epoch-2");
    disk.stallMs = (operation, path) => (operation === "datasync" && /watermark/.test(path) ? 3 * FSYNC_MS : 0);
    cluster.start(s1);
    await cluster.until("the epoch is written", () => disk.contents().get(UNFINISHED_EPOCH)?.length === 1);
    cluster.kill(s1);
    const lastZxid = s2.highestZxid;
    assert.ok(((await filesOf(s1)).watermark?.zxid ?? -1) < lastZxid, "the watermark is still behind");
    cluster.isolate(s1);
    cluster.start(s1);
    await cluster.until("recovery completes the rename", () => !disk.contents().has(UNFINISHED_EPOCH));
    const { currentEpoch, watermark } = await filesOf(s1);
    assert.deepEqual([currentEpoch, watermark?.zxid], [2, lastZxid]);
    disk.stallMs = () => 0;
    await cluster.assertConverges();
  },
};

export const scenarios: readonly Scenario[] = [
  unfinishedRename,
  {
    about: [],
    title: "a new leader loses power at each step of a failover, while its watermark is slow",
    run: () => cutPowerAtEachStep(2, { slowFile: /watermark/ }),
    mutants: [
      {
        bug: "an epoch file is renamed before the watermark is durable",
        file: "storage/epoch-files.ts",
        from: "this.#record?.epochIntended(name, epoch), after",
        to: "void this.#record?.epochIntended(name, epoch), after",
        fails: /the watermark knows of every stored epoch/,
      },
    ],
  },
  {
    about: [],
    title: "a follower that is behind loses power at each step of a failover, while its watermark is slow",
    run: () => cutPowerAtEachStep(1, { slowFile: /watermark/ }),
    mutants: [
      {
        bug: "the watermark is not raised to the end of a sync",
        file: "storage/watermark-keeper.ts",
        from: "await this.#followLog(); if (this.#state !== null)",
        to: "if (this.#state !== null)",
        fails: /the watermark covers the history of currentEpoch/,
      },
    ],
  },
  {
    about: [],
    title: "a follower loses power at each step of a failover, while its session secret is slow",
    run: () => cutPowerAtEachStep(1, { slowFile: /sessionSecret/ }),
    mutants: [
      {
        bug: "currentEpoch is renamed before the session secret is durable",
        file: "ensemble/term/machine-epochs.ts",
        from: "epochs.setCurrentEpoch(epoch, secretStored)",
        to: "epochs.setCurrentEpoch(epoch)",
        fails: /the secret precedes currentEpoch/,
      },
    ],
  },
];
