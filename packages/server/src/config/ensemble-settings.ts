// Settings for ensemble members. See Apache's QuorumPeerConfig, Learner, Leader, FastLeaderElection and
// QuorumCnxManager.

import { decimal, flag, hexadecimalZxid, integer, strictFlag, word, yesNo } from "./kinds.ts";
import { optional, withDefault } from "./setting.ts";

// The range is validated only in an ensemble, because Apache's standalone server accepts any number.
const ticks = integer({ unit: "ticks" });

export const ensembleSettings = {
  initLimit: optional("initLimit", {
    form: "zoo.cfg",
    kind: ticks,
    doc: "Time allowed for a follower or observer to connect to the leader, and for its sync to make no progress. A sync that keeps `syncMinBytesPerSecond` may take longer, unless the leader is an Apache server. Required in an ensemble.",
  }),
  syncLimit: optional("syncLimit", {
    form: "zoo.cfg",
    kind: ticks,
    doc: "Time that a follower or observer may be unresponsive, or a proposal unacknowledged, before the connection is dropped. Required in an ensemble.",
  }),
  syncMinBytesPerSecond: withDefault("syncMinBytesPerSecond", {
    form: "both",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "65536",
    doc: "Minimum rate at which a follower or observer must receive and store its sync. A sync that falls behind this rate by initLimit plus syncLimit is abandoned. 0 accepts any progress.",
    whenToChange: "Lower it on both servers if the log reports that a sync over a slow link was abandoned.",
    isExperimental: true,
  }),
  syncThrottleLimitMs: withDefault("syncThrottleLimitMs", {
    form: "both",
    kind: integer({ min: 0, unit: "ms" }),
    default: "120000",
    doc: "Total time for which a leader delays writes so that they fit into the queue of a syncing follower or observer. After that, it disconnects such a learner when its queue is full, for a period of ten times this limit. Voters and observers are counted separately, and a completed sync of a voter restarts the count for voters.",
    whenToChange: "Raise it if a member repeatedly fails to join because its sync takes longer under write load.",
    isExperimental: true,
  }),
  connectToLearnerMasterLimit: optional("connectToLearnerMasterLimit", {
    form: "zoo.cfg",
    kind: integer({ atLeast: 0, unit: "ticks" }),
    doc: "Time allowed for a follower or observer to open its connection to the leader. If unset or 0, initLimit applies.",
  }),
  quorumListenOnAllIps: withDefault("quorumListenOnAllIPs", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Binds the quorum and election ports to all local addresses instead of the address in the server line.",
  }),
  multiAddressEnabled: withDefault("multiAddress.enabled", {
    form: "both",
    kind: strictFlag,
    default: "false",
    doc: "Allows several addresses per server, as in server.1=a.zk1:2888:3888|b.zk1:2888:3888. Must be the same on all servers.",
  }),
  reachabilityCheckTimeoutMs: withDefault("multiAddress.reachabilityCheckTimeoutMs", {
    form: "both",
    kind: integer({ min: 1, unit: "ms" }),
    default: "1000",
    doc: "Time that an election connection must have been silent before a server that does not respond is dialled again, at all of its addresses. It also applies to a server with one address.",
  }),
  oraclePath: optional("oraclePath", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "Oracle file for an ensemble of two voters. While the file starts with 1, this server may form a quorum without the other.",
  }),
  syncEnabled: withDefault("syncEnabled", {
    form: "both",
    aliases: ["observer.syncEnabled"],
    kind: strictFlag,
    default: "true",
    doc: "In Apache ZooKeeper, whether observers write the transaction log and snapshots. Vivarium's observers always do, which costs little and speeds up restarts.",
  }),
  dynamicConfigFile: optional("dynamicConfigFile", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "File that contains the server.N, group.N and weight.N lines instead of zoo.cfg. With reconfigEnabled, the server writes that file and updates this setting.",
  }),
  membershipVersion: withDefault("version", {
    form: "zoo.cfg",
    kind: hexadecimalZxid,
    default: "0",
    doc: "Membership version: the zxid of the reconfiguration that created it. The suffix of a dynamic configuration file's name also sets it.",
  }),
  commitLogCount: withDefault("commitLogCount", {
    form: "property",
    kind: integer({ atLeast: 500 }),
    default: "500",
    doc: "Number of recent transactions kept in memory to sync followers and observers. The minimum is 500.",
  }),
  maxEpochJump: withDefault("maxEpochJump", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "10000",
    doc: "A leader refuses a learner whose accepted epoch is more than this above its own. A server ignores a candidate that is more than twice this ahead, but follows an established leader at any epoch.",
    whenToChange: "Raise it if you have deliberately raised a member's epoch by more than this.",
    isExperimental: true,
  }),
  snapshotSizeFactor: withDefault("snapshotSizeFactor", {
    form: "property",
    kind: decimal(),
    default: "0.33",
    doc: "The leader syncs a follower or observer from the transaction log if the missing part is at most this fraction of the tree's size, and sends a snapshot otherwise. A negative value always sends a snapshot.",
  }),
  maxConcurrentSnapSyncs: withDefault("leader.maxConcurrentSnapSyncs", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "10",
    doc: "Maximum number of concurrent snapshot syncs. At the limit, observers are disconnected and retry later.",
  }),
  maxConcurrentDiffSyncs: withDefault("leader.maxConcurrentDiffSyncs", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "100",
    doc: "Maximum number of concurrent incremental (DIFF) syncs. At the limit, observers are disconnected and retry later.",
  }),
  minNotificationIntervalMs: withDefault("fastleader.minNotificationInterval", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "200",
    doc: "Initial delay before an unanswered election notification is resent.",
  }),
  maxNotificationIntervalMs: withDefault("fastleader.maxNotificationInterval", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "60000",
    doc: "Maximum delay before an unanswered election notification is resent. If unset, the delay is also at most syncLimit ticks.",
  }),
  observerMasterPort: optional("observerMasterPort", {
    form: "zoo.cfg",
    kind: integer({ max: 65_535 }),
    doc: "Port on which followers serve observers, to offload the leader. Must be the same on all servers. If unset or 0, observers connect to the leader.",
  }),
  observerMasterSizeLimit: withDefault("observerMaster.sizeLimit", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "33554432",
    doc: "With observerMasterPort, the total size of recent transactions kept in memory for observers. At least commitLogCount transactions are always kept.",
  }),
  observerReconnectDelayMs: withDefault("observer.reconnectDelayMs", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "Maximum random delay before an observer reconnects, so that observers do not all reconnect at once.",
  }),
  observerElectionDelayMs: withDefault("observer.election.DelayMs", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "200",
    doc: "Maximum random delay before an observer starts looking for the leader.",
  }),
  leaderServes: withDefault("leaderServes", {
    form: "property",
    kind: yesNo({ fallback: true }),
    default: "yes",
    doc: "Whether the leader accepts client connections.",
  }),
  readOnlyModeEnabled: withDefault("readonlymode.enabled", {
    form: "unprefixed",
    kind: flag,
    default: "false",
    doc: "Lets a member without a quorum serve read-only clients. Also enables the four-letter word `isro`.",
  }),
  joinExistingCluster: withDefault("joinExistingCluster", {
    form: "both",
    kind: strictFlag,
    default: "false",
    doc: "A member that starts without data never votes or starts a new cluster until it has copied the data from a leader. No effect once it has data.",
    whenToChange:
      "Enable it on every member once the cluster exists, so that no empty cluster starts even if all listed voters have lost their disks.",
  }),
  autoRepair: withDefault("repair.automatic", {
    form: "both",
    kind: strictFlag,
    default: "true",
    doc: "A member with corrupt files waits for a leader, moves them to dataDir/quarantine and copies the data from the leader. If false, it refuses to start.",
    whenToChange: "Set it to false if an operator must inspect a damaged member before it is repaired.",
  }),
  repairMaxAttempts: withDefault("repair.maxAttempts", {
    form: "both",
    kind: integer({ min: 1 }),
    default: "3",
    doc: "Maximum number of automatic repairs within 24 hours. Beyond it, a member with corrupt files refuses to start.",
    whenToChange: "Lower it to 1 to take a member with a failing disk out of service sooner.",
    isExperimental: true,
  }),
  cnxTimeoutMs: withDefault("cnxTimeout", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "5000",
    doc: "Timeout for opening an election connection to another server, and for one attempt to connect to a leader's host name.",
  }),
  quorumUseSourceAddress: withDefault("quorumUseSourceAddress", {
    form: "both",
    kind: strictFlag,
    default: "false",
    doc: "Also dials a server at the IP address from which its election connection came, so that a stale DNS cache does not delay a failover.",
    whenToChange:
      "Enable it if servers change their IP addresses and there is no NAT between them, as in a Kubernetes pod network.",
  }),
  fastFailover: withDefault("fastFailover", {
    form: "both",
    kind: strictFlag,
    default: "false",
    doc: "Whether a hung or partitioned leader is replaced after 2 seconds instead of syncLimit. It applies once every voter and observer has it. Each new leader then adds syncLimit ticks to the first timeout of every session.",
    whenToChange:
      "Set it on every server, unless a leader can pause for 2 seconds in normal operation (docs/operations/failure-detection.md).",
  }),
  connectionHoldMs: withDefault("connectionHoldMs", {
    form: "both",
    kind: integer({ min: 0, unit: "ms" }),
    default: "2000",
    doc: "Longest time for which a member keeps a client's connection open while the leader changes. A third of the session timeout is the limit too. It applies while every voter has a value above 0. During an election, a new connection also waits up to this time, instead of being refused. With 0, every leader change disconnects all clients, as in Apache ZooKeeper.",
    whenToChange:
      "Raise it if elections take longer, as between distant regions. Set it to 0 if clients must learn at once that their server has lost its quorum.",
  }),
  earlyCommits: withDefault("earlyCommits", {
    form: "both",
    kind: strictFlag,
    default: "true",
    doc: "Whether a follower that forms a quorum with the leader commits a write as soon as both have it on disk, which saves one round trip. It applies if both have it. With false, a follower waits for the leader's COMMIT, as in Apache ZooKeeper.",
    whenToChange:
      "Set it to false on every server to rule out early commits as the cause of a problem, or if no follower may apply a write before the leader does.",
  }),
  leaderTransferTimeoutMs: withDefault("leaderTransferTimeoutMs", {
    form: "both",
    kind: integer({ min: 0, unit: "ms" }),
    default: "500",
    doc: "Time that a leader waits, after SIGTERM or if its disk has stalled, for the requests in progress, and for a follower to catch up and take over. Slow requests can extend it by half. Without a successor, the other servers hold an election. 0 disables the transfer.",
    whenToChange:
      "Raise it if followers on a slow network cannot catch up in time. Set it to 0 if a script expects the server to exit at once.",
    isExperimental: true,
  }),
  shutdownTimeoutMs: withDefault("shutdownTimeoutMs", {
    form: "both",
    kind: integer({ min: 0, unit: "ms" }),
    default: "9000",
    doc: "Time from SIGTERM by which a member should have exited. Within it, a member with more than 100 clients hands over its leadership, and closes 100 connections per second, or as many as this time requires. It interrupts no disk write. With 0, all connections are closed at once.",
    whenToChange:
      "Raise it to 1 second per 100 clients of a member. Keep it below the time after which the supervisor kills the server, which is 10 seconds in Docker by default.",
  }),
  electionPortBindRetry: withDefault("electionPortBindRetry", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "3",
    doc: "Number of attempts, one per second, to bind the election port. 0 means unlimited. Attempts continue without limit while the server's host name does not resolve.",
  }),
};
