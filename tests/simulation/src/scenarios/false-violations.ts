/** Scenarios in which the servers behave correctly, but the simulator once reported a violation. */
import { QuorumPacketType } from "@vivarium/core/protocol";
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
];
