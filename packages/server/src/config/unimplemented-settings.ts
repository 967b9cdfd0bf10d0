// Apache settings that Vivarium validates but does not implement. See Apache's QuorumPeerConfig, Learner, Leader,
// FastLeaderElection and QuorumCnxManager.

import { flag, integer, text } from "./kinds.ts";
import type { Setting } from "./setting.ts";
import { unimplemented } from "./setting.ts";

const ms = integer({ unit: "ms" });

export const unimplementedEnsembleSettings: Setting[] = [
  ...unimplemented("election and sync tuning", "property", [
    ["quorumCnxnTimeoutMs", ms, "-1", "Read timeout of election connections. -1 uses syncLimit."],
    [
      "leaderConnectDelayDuringRetryMs",
      ms,
      "100",
      "Delay before a follower or observer retries its connection to the leader.",
    ],
    ["leader.maxTimeToWaitForEpoch", ms, "-1", "Maximum time that a new leader waits for a quorum. -1 uses initLimit."],
    ["forceSnapshotSync", flag, "false", "Always syncs with a snapshot. Intended for tests."],
  ]),
  ...unimplemented("early ACL checks", "property", [
    ["enableEagerACLCheck", flag, "false", "Makes a follower or observer check ACLs before it forwards a write."],
  ]),
  ...unimplemented("the message tracker", "property", [
    ["messageTracker.Enabled", flag, "false", "Records the latest messages exchanged with each peer, for logging."],
    ["messageTracker.BufferSize", integer({ min: 1 }), "10", "Number of messages that the message tracker records."],
  ]),
  ...unimplemented("Apache's test hooks", "unprefixed", [
    ["zookeeper.test.allowDiscontinuousProposals", flag, "false", "Used only by Apache's tests."],
    ["controllerPort", text("port"), undefined, "Port of Apache's test controller.", { form: "property" }],
    ["zookeeper.testingonly.initialZxid", text("zxid"), undefined, "Used only by Apache's tests."],
  ]),
];
