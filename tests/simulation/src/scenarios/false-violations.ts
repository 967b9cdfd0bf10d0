/** Scenarios in which the servers behave correctly, so the simulator must report no violation. */
import assert from "node:assert/strict";
import { QuorumPacketType } from "@vivarium/core/protocol";
import { checkAlarms } from "../checkers/check-alarms.ts";
import { RESTRICTION_PATH, type ServerNode } from "../ensemble/server-node.ts";
import { logsOf } from "../faults/damage.ts";
import type { Scenario } from "./scenario.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

export const scenarios: readonly Scenario[] = [
  {
    about: [],
    title: "a leader receives the acknowledgements of NEWLEADER after the next epoch has started",
    async run() {
      const cluster = new SimulatedCluster({ config: (id) => (id === 3 ? ["initLimit=300", "syncLimit=300"] : []) });
      const [s1, s2, s3] = cluster.firstThree;
      const acks = [s1, s2].map((from) =>
        cluster.startHoldingBefore(from, s3, ({ type }) => type === QuorumPacketType.ACK),
      );
      cluster.start(s1, s2, s3);
      await cluster.until("both followers acknowledge", () => acks.every((ack) => ack() !== null));
      cluster.isolate(s3);
      // A power failure sends no reset, which would discard the acknowledgements.
      cluster.powerOff(s1, s2);
      cluster.start(s1, s2);
      await cluster.advanceEpochWithout(s3);
      await cluster.until("the old leader serves", () => s3.role === "leader");
      await cluster.assertConverges();
    },
  },
  {
    about: [],
    title: "an empty observer has a log by the time that the restriction of its vote is stored",
    async run() {
      const cluster = new SimulatedCluster({ observers: 1 });
      checkAlarms(cluster.sim, cluster.servers, cluster.committedHistory.report);
      const observer = cluster.servers.at(-1) as ServerNode;
      const { disk } = observer.machine;
      cluster.start(...cluster.servers);
      await cluster.until("all servers have started", () => cluster.servers.every(({ isUp }) => isUp));
      // The observer finds the leader before the cluster is established, and is still empty when it hears of that.
      for (const voter of cluster.firstThree) cluster.disks.setSyncLatency(voter, 200, /currentEpoch/);
      cluster.disks.setSyncLatency(observer, 800, /acceptedEpoch/);
      disk.stallMs = (operation, path) => (operation === "datasync" && path.startsWith(RESTRICTION_PATH) ? 5000 : 0);
      await cluster.waitUntilServing();
      await cluster.write(observer, "/logged");
      assert.notDeepEqual(logsOf(disk.contents()), []);
      assert.ok(disk.contents().has(`${RESTRICTION_PATH}.tmp`), "the restriction is being stored");
      await cluster.until("the restriction is stored", () => !disk.contents().has(`${RESTRICTION_PATH}.tmp`));
      await cluster.assertConverges();
    },
  },
];
