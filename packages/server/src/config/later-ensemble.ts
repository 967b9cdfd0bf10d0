// Settings of the ensemble that have no effect yet.
// Facts: reference/zookeeper-features.md 4.5; QuorumPeerConfig, Learner, Leader, FastLeaderElection, QuorumCnxManager.

import { flag, integer, text } from "./kinds.ts";
import type { Setting } from "./setting.ts";
import { later } from "./setting.ts";

const ms = integer({ unit: "ms" });

export const laterEnsembleSettings: Setting[] = [
  ...later("fine tuning of elections and syncs", "property", [
    ["quorumCnxnTimeoutMs", ms, "-1", "Read timeout of election connections; -1: syncLimit."],
    ["leaderConnectDelayDuringRetryMs", ms, "100", "Pause before a learner tries its leader again."],
    ["leader.maxTimeToWaitForEpoch", ms, "-1", "Longest wait of a leader for its quorum; -1: initLimit."],
    ["forceSnapshotSync", flag, "false", "Always sends a snapshot, for tests."],
  ]),
  ...later("early ACL checks", "property", [
    ["enableEagerACLCheck", flag, "false", "A learner checks ACLs before it forwards a write."],
  ]),
  ...later("the message tracker", "property", [
    ["messageTracker.Enabled", flag, "false", "Remembers the last messages with each peer for its log."],
    ["messageTracker.BufferSize", integer({ min: 1 }), "10", "How many of them."],
  ]),
  ...later("Apache's own tests", "unprefixed", [
    ["zookeeper.test.allowDiscontinuousProposals", flag, "false", "For Apache's own tests."],
    ["controllerPort", text("port"), undefined, "Port of Apache's test controller.", { form: "property" }],
    ["zookeeper.testingonly.initialZxid", text("zxid"), undefined, "For Apache's own tests."],
  ]),
];
