/** Scenarios in which a member loses a write that it has acknowledged. S3 is the first leader. */
import assert from "node:assert/strict";
import type { ServerNode } from "../ensemble/server-node.ts";
import { corruptLastRecord } from "../faults/damage.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const ABOUT = ["lost-writes-outvote"];
const WRITE_IS_LOST = /committed transactions survive/;
/** Longer than initLimit and syncLimit together. */
const WAIT_MS = 4000;

export const scenarios: readonly Scenario[] = [
  {
    about: ABOUT,
    title: "the only intact copy of a write is on a voter that fails right after it has voted",
    async run() {
      const cluster = await openWithLateWatermark();
      const [s1, s2, s3] = cluster.firstThree;
      cluster.kill(s1);
      await cluster.write(s3, "/acknowledged");
      cluster.kill(s2, s3);
      await corrupt(cluster, s2);
      cluster.partition(s1, s3);
      cluster.start(s1, s2);
      for (let upMs = 0; upMs < 10; upMs += 0.25) {
        await cluster.advance(WAIT_MS);
        cluster.start(s3);
        await cluster.until("s3 is up", () => s3.isUp);
        await cluster.advance(upMs);
        cluster.kill(s3);
      }
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the best vote of the roll call is ignored",
        file: "zab/fast-leader-election.ts",
        from: "for (const candidate of rollCall.candidates)",
        to: "for (const candidate of [])",
        fails: WRITE_IS_LOST,
      },
    ],
  },
  {
    about: ABOUT,
    title: "the members of the latest epoch lose a write of the epoch before it",
    async run() {
      const cluster = await openWithLateWatermark();
      const [s1, s2, s3] = cluster.firstThree;
      await cluster.write(s3, "/acknowledged");
      cluster.kill(s3);
      await cluster.until("the next epoch begins", () => s2.role === "leader" && s1.isServing);
      cluster.kill(s1, s2);
      const intact = await cluster.disks.filesOf(s1);
      for (const server of [s1, s2]) {
        await corrupt(cluster, server);
        server.alarmCauses.add("damage");
      }
      cluster.start(s1, s2, s3);
      await cluster.advance(WAIT_MS);
      // Two damaged members have no leader to repair from, so the operator restores one of them.
      cluster.kill(s1);
      await cluster.disks.putFiles(s1, intact);
      await cluster.assertConverges();
    },
    mutants: [
      {
        bug: "the watermark is not raised before an epoch is stored",
        file: "storage/watermark-keeper.ts",
        from: "await this.#followLog(); if (this.#state !== null &&",
        to: "if (this.#state !== null &&",
        fails: WRITE_IS_LOST,
      },
    ],
  },
];

async function openWithLateWatermark(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.open({ config: () => ["watermarkInterval=60000"] });
  await cluster.write(cluster.leader, "/before");
  return cluster;
}

async function corrupt({ sim }: SimulatedCluster, { machine: { disk } }: ServerNode): Promise<void> {
  const damage = await corruptLastRecord(sim.rng("damage"), disk.contents());
  assert.ok(damage !== null, "the log has a record");
  disk.setContent(damage.path, damage.content);
}
