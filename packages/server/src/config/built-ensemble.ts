// Settings of a member of an ensemble. Facts: reference/zookeeper-features.md 4.5; QuorumPeerConfig, Learner, Leader,
// FastLeaderElection, QuorumCnxManager.

import { decimal, flag, hexadecimalZxid, integer, strictFlag, word, yesNo } from "./kinds.ts";
import { built, optional } from "./setting.ts";

// Ranges are for a member of an ensemble only: Apache's standalone server starts with whatever number stands there.
const ticks = integer({ unit: "ticks" });

export const ensembleSettings = {
  initLimit: optional("initLimit", {
    form: "zoo.cfg",
    kind: ticks,
    doc: "Time a learner has to connect to the leader and catch up. Required in an ensemble.",
  }),
  syncLimit: optional("syncLimit", {
    form: "zoo.cfg",
    kind: ticks,
    doc: "Time a learner may be silent, or a proposal unanswered. Required in an ensemble.",
  }),
  connectToLearnerMasterLimit: optional("connectToLearnerMasterLimit", {
    form: "zoo.cfg",
    kind: integer({ min: 0, unit: "ticks" }),
    doc: "Time a learner has to reach its leader's port. Left out or 0: initLimit.",
  }),
  quorumListenOnAllIps: built("quorumListenOnAllIPs", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Listens for other servers on every address of the machine.",
  }),
  multiAddressEnabled: built("multiAddress.enabled", {
    form: "both",
    kind: strictFlag,
    default: "false",
    doc: "Allows several addresses per server: server.1=a.zk1:2888:3888|b.zk1:2888:3888. The same on all servers.",
  }),
  reachabilityCheckEnabled: built("multiAddress.reachabilityCheckEnabled", {
    form: "both",
    kind: strictFlag,
    default: "true",
    doc: "In an election, a server that is silent at one of its addresses is tried at all of them.",
  }),
  reachabilityCheckTimeoutMs: built("multiAddress.reachabilityCheckTimeoutMs", {
    form: "both",
    kind: integer({ min: 1, unit: "ms" }),
    default: "1000",
    doc: "How long it may be silent before.",
  }),
  oraclePath: optional("oraclePath", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "With two voters: while this file begins with 1, this server may go on without the other.",
  }),
  syncEnabled: built("syncEnabled", {
    form: "both",
    also: ["observer.syncEnabled"],
    kind: strictFlag,
    default: "true",
    doc: "Observers write log and snapshots. Ours always do: it costs little and makes their restart cheap.",
  }),
  dynamicConfigFile: optional("dynamicConfigFile", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "The file that holds server.N, group.N and weight.N in place of this one. With reconfigEnabled the server writes it, and its name here.",
  }),
  membershipVersion: built("version", {
    form: "zoo.cfg",
    kind: hexadecimalZxid,
    default: "0",
    doc: "Version of the membership: the zxid of the reconfiguration that made it. The end of a dynamic file's name tells it too.",
  }),
  commitLogCount: built("commitLogCount", {
    form: "property",
    kind: integer({ atLeast: 500 }),
    default: "500",
    doc: "Recent transactions kept in memory for learners. At least 500.",
  }),
  maxEpochJump: built("maxEpochJump", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "10000",
    doc: "A leader refuses a learner whose accepted epoch is more than this above its own. A server ignores a candidate that is more than twice this ahead, but follows an established leader at any epoch.",
  }),
  snapshotSizeFactor: built("snapshotSizeFactor", {
    form: "property",
    kind: decimal(),
    default: "0.33",
    doc: "A learner is sent logs up to this share of the tree's size, and otherwise a snapshot. Negative: always a snapshot.",
  }),
  maxConcurrentSnapSyncs: built("leader.maxConcurrentSnapSyncs", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "10",
    doc: "While so many learners are being sent a snapshot, observers are sent away, to come again.",
  }),
  maxConcurrentDiffSyncs: built("leader.maxConcurrentDiffSyncs", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "100",
    doc: "The same for learners that are sent only what they lack.",
  }),
  minNotificationIntervalMs: built("fastleader.minNotificationInterval", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "200",
    doc: "First pause before a vote that nobody answered is sent again.",
  }),
  maxNotificationIntervalMs: built("fastleader.maxNotificationInterval", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "60000",
    doc: "Longest such pause.",
  }),
  observerMasterPort: optional("observerMasterPort", {
    form: "zoo.cfg",
    kind: integer({ max: 65_535 }),
    doc: "Port on which followers serve observers in the leader's place; the same on all servers. Left out or 0: observers learn from the leader.",
  }),
  observerMasterSizeLimit: built("observerMaster.sizeLimit", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "33554432",
    doc: "With observerMasterPort: recent transactions are kept in memory for observers up to this size, and in any case commitLogCount of them.",
  }),
  observerReconnectDelayMs: built("observer.reconnectDelayMs", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "Before an observer connects again it waits for up to so long, by chance, so that not all of them come at once.",
  }),
  observerElectionDelayMs: built("observer.election.DelayMs", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "200",
    doc: "The same before it asks the voters who leads.",
  }),
  leaderServes: built("leaderServes", {
    form: "property",
    kind: yesNo({ unlessSaid: true }),
    default: "yes",
    doc: "Whether the leader takes clients.",
  }),
  readOnlyModeEnabled: built("readonlymode.enabled", {
    form: "unprefixed",
    kind: flag,
    default: "false",
    doc: "A member that finds no leader serves clients that are content to read. Also allows the word `isro`.",
  }),
  joinExistingCluster: built("joinExistingCluster", {
    form: "both",
    kind: strictFlag,
    default: "false",
    doc: "A member that starts without data never votes or starts a new cluster until it has copied the data from a leader. No effect once it has data.",
  }),
  autoRepair: built("repair.automatic", {
    form: "both",
    kind: strictFlag,
    default: "true",
    doc: "A member with damaged files moves them to dataDir/quarantine and copies the data from the leader. false: it refuses to start.",
  }),
  repairMaxAttempts: built("repair.maxAttempts", {
    form: "both",
    kind: integer({ min: 1 }),
    default: "3",
    doc: "Automatic repairs allowed within repair.attemptWindowMs. After that, a member with damaged files refuses to start.",
  }),
  repairAttemptWindowMs: built("repair.attemptWindowMs", {
    form: "both",
    kind: integer({ min: 1, unit: "ms" }),
    default: "86400000",
    doc: "How long an automatic repair counts towards repair.maxAttempts.",
  }),
  cnxTimeoutMs: built("cnxTimeout", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "5000",
    doc: "Time to connect to another server for an election.",
  }),
  electionPortBindRetry: built("electionPortBindRetry", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "3",
    doc: "How often a member tries to listen on its election port, once a second, before it gives up. 0: for ever. While its own host name is unknown, it tries on in any case.",
  }),
  peerTcpKeepAlive: built("tcpKeepAlive", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "TCP keep-alive on election connections.",
  }),
};
