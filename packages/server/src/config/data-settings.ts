// Settings for the data directory, transaction log, snapshots, data tree, audit log and access control. See Apache's
// FileTxnLog, FileTxnSnapLog and SyncRequestProcessor.

import {
  choice,
  decimal,
  flag,
  hoursOrInterval,
  integer,
  JAVA_LONG_MAX,
  list,
  strictFlag,
  text,
  word,
  yesNo,
} from "./kinds.ts";
import { optional, withDefault } from "./setting.ts";

const maxKib = Math.floor(Number.MAX_SAFE_INTEGER / 1024);

export const storageSettings = {
  dataDir: optional("dataDir", {
    form: "zoo.cfg",
    kind: word("directory"),
    doc: "Directory for snapshots, and for the transaction log unless dataLogDir is set. Without a zoo.cfg, the default is ./data.",
  }),
  dataLogDir: optional("dataLogDir", {
    form: "zoo.cfg",
    kind: word("directory"),
    doc: "Directory for the transaction log. A dedicated disk makes writes faster. If unset, dataDir is used.",
  }),
  datadirAutocreate: withDefault("datadir.autocreate", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Creates missing data directories. If false, the server refuses to start when one is missing.",
  }),
  dbAutocreate: withDefault("db.autocreate", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Creates a new database when the data directory is empty. If false, an ensemble member with an empty directory does not vote, unless dataLogDir has a file named initialize.",
  }),
  preAllocBytes: withDefault("preAllocSize", {
    form: "property",
    kind: integer({ min: -maxKib, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "65536",
    doc: "Size of the blocks in which transaction log files are preallocated. 0 or less disables preallocation.",
  }),
  forceSync: withDefault("forceSync", {
    form: "property",
    kind: yesNo({ fallback: true }),
    default: "yes",
    doc: "Syncs the transaction log to disk before a write is acknowledged. With no, a power failure can lose acknowledged writes.",
  }),
  watermarkIntervalMs: withDefault("watermarkInterval", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "1000",
    doc: "Maximum delay before the watermark file records a write as durable. After a crash, corruption within this last interval cannot be distinguished from an interrupted write.",
    whenToChange: "Lower it if recovery must detect corruption in more recent writes, at the cost of more disk writes.",
  }),
  fsyncWarningThresholdMs: withDefault("fsync.warningthresholdms", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "1000",
    doc: "A transaction log fsync that takes longer than this is logged as a warning.",
  }),
  flushDelayMs: withDefault("flushDelay", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "Time that a write may wait for other writes to share its fsync (group commit). 0 means no wait.",
  }),
  maxBatchSize: withDefault("maxBatchSize", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "1000",
    doc: "Maximum number of writes per transaction log flush.",
  }),
  snapCount: withDefault("snapCount", {
    form: "property",
    kind: integer({ atLeast: 2 }),
    default: "100000",
    doc: "Number of transactions between snapshots. The actual number is chosen at random between half of this value and this value. Unless this is set explicitly, a large tree has fewer snapshots: see snapLogRatio.",
  }),
  snapSizeLimitBytes: withDefault("snapSizeLimitInKb", {
    form: "property",
    kind: integer({ min: -maxKib, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "4194304",
    doc: "Amount of transaction log between snapshots, randomized like snapCount. 0 or less means no size limit. If this is set explicitly, it applies regardless of snapLogRatio.",
  }),
  snapLogRatio: withDefault("snapLogRatio", {
    form: "property",
    kind: decimal({ min: 0, max: 100 }),
    default: "0.55",
    doc: "Delays a snapshot until the transaction log since the last one is this fraction of the snapshot's uncompressed size, plus up to a fifth at random, or the last one is about an hour old. 0 schedules snapshots as Apache ZooKeeper does, and is the default if snapCount is set. Ignored if txnLogSizeLimitInKb is set.",
    whenToChange: "Lower it if restart time matters more than disk writes.",
    isExperimental: true,
  }),
  txnLogSizeLimitBytes: withDefault("txnLogSizeLimitInKb", {
    form: "property",
    kind: integer({ min: -maxKib, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "-1",
    doc: "Size at which a new transaction log file is started, regardless of snapshots. 0 or less means no limit.",
  }),
  snapshotCompression: withDefault("snapshot.compression.method", {
    form: "property",
    kind: choice<"" | "gz" | "snappy">({ "": "", gz: "gz", snappy: "snappy" }),
    default: "",
    doc: "Compression of new snapshots. Existing snapshots are read according to their file extension.",
  }),
  snapshotTrustEmpty: withDefault("snapshot.trust.empty", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Allows starting from transaction logs without a snapshot. Use it only to upgrade from 3.4, and disable it afterwards.",
  }),
  serializeLastProcessedZxid: withDefault("serializeLastProcessedZxid.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Writes the last applied zxid into snapshots.",
  }),
  autopurgeSnapRetainCount: withDefault("autopurge.snapRetainCount", {
    form: "zoo.cfg",
    kind: integer({ atLeast: 3 }),
    default: "3",
    doc: "Number of snapshots that autopurge keeps, together with their transaction logs. The minimum is 3.",
  }),
  autopurgePurgeIntervalMs: withDefault("autopurge.purgeInterval", {
    form: "zoo.cfg",
    kind: hoursOrInterval,
    default: "0",
    doc: "Interval at which old snapshots and transaction logs are deleted, in hours or with the unit ms, s, m, h or d. 0 or less disables autopurge.",
  }),
};

export const treeSettings = {
  digestEnabled: withDefault("digest.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Maintains a digest of the data tree and writes it to the log and snapshots, to detect replicas that diverge.",
  }),
  digestOnMismatch: withDefault("digest.onMismatch", {
    form: "property",
    kind: choice<"alarm" | "log">({ alarm: "alarm", log: "log" }),
    default: "alarm",
    doc: "Action on a digest mismatch. With alarm, the server opens a digest alarm, preserves its snapshots and logs, and keeps serving. With log, the mismatch is only logged and counted, as in Apache ZooKeeper, and an existing alarm is discarded.",
    whenToChange:
      "Set it to log for one start to accept the data as it is after an alarm (docs/operations/repair.md#digest-mismatches).",
  }),
  closeSessionTxnEnabled: withDefault("closeSessionTxn.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Lists the deleted ephemeral nodes in the transaction that closes a session. Vivarium always does this.",
  }),
  enforceQuota: withDefault("enforceQuota", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Rejects writes that exceed a hard quota, and logs writes that exceed a soft quota.",
  }),
  ephemeralNodesTotalByteLimit: withDefault("ephemeralNodes.total.byte.limit", {
    form: "property",
    kind: integer({ min: -1, unit: "bytes" }),
    default: "62914560",
    doc: "Maximum total size of the paths of one session's ephemeral nodes, counting 4 extra bytes per path. Further creates fail. Closing a session sends all its paths in one packet, and servers accept packets of up to 64 MiB or twice jute.maxbuffer. -1 means no limit.",
    whenToChange:
      "Lower it to `jute.maxbuffer` if clients are not trusted, or if the ensemble has Apache ZooKeeper members.",
  }),
  extendedTypesEnabled: withDefault("extendedTypesEnabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Enables TTL znodes.",
  }),
  emulate353TtlNodes: withDefault("emulate353TTLNodes", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Reads TTL znodes in the encoding of release 3.5.3.",
  }),
  containerCheckIntervalMs: withDefault("znode.container.checkIntervalMs", {
    form: "unprefixed",
    kind: integer({ min: 1, unit: "ms" }),
    default: "60000",
    doc: "Interval at which the server checks for empty containers and expired TTL znodes.",
  }),
  containerMaxPerMinute: withDefault("znode.container.maxPerMinute", {
    form: "unprefixed",
    kind: integer({ min: 1 }),
    default: "10000",
    doc: "Maximum number of containers and TTL znodes deleted per minute.",
  }),
  containerMaxNeverUsedIntervalMs: withDefault("znode.container.maxNeverUsedIntervalMs", {
    form: "unprefixed",
    kind: integer({ min: 0, max: JAVA_LONG_MAX, unit: "ms" }),
    default: "300000",
    doc: "Time after which a container that never had a child is deleted. 0 means never, which is the default of Apache ZooKeeper 3.9.",
  }),
};

export const auditSettings = {
  auditEnabled: withDefault("audit.enable", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Enables the audit log. Each server records the writes of the clients connected to it.",
  }),
  auditFile: optional("audit.file", {
    form: "property",
    kind: word("file"),
    doc: "Path of the audit log. If unset, audit events go to the server log. Apache configures this in logback.xml.",
    whenToChange: "Set it to keep audit events apart from the server log.",
  }),
  auditFormat: withDefault("audit.format", {
    form: "property",
    kind: choice<"apache" | "json">({ apache: "apache", json: "json" }),
    default: "apache",
    doc: "Format of the audit file: Apache's text format, or one JSON object per line.",
    whenToChange: "Set it to json if a log collector parses the file.",
  }),
  auditMaxFileBytes: withDefault("audit.maxFileSizeInKb", {
    form: "property",
    kind: integer({ min: 1, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "10240",
    doc: "Size at which the audit file is rotated.",
    whenToChange: "Raise it if audit events are rotated away before they are collected.",
  }),
  auditMaxFiles: withDefault("audit.maxFiles", {
    form: "property",
    kind: integer({ min: 1, max: 1000 }),
    default: "10",
    doc: "Number of rotated audit files to keep.",
    whenToChange: "Raise it if your retention policy requires a longer history.",
  }),
};

/** Maps Java's MessageDigest names to the names in Node.js. */
const digestAlgorithms = {
  SHA1: "sha1",
  SHA: "sha1",
  "SHA-1": "sha1",
  "SHA-224": "sha224",
  "SHA-256": "sha256",
  "SHA-384": "sha384",
  "SHA-512": "sha512",
  "SHA3-256": "sha3-256",
  "SHA3-512": "sha3-512",
  MD5: "md5",
} as const;

export const accessSettings = {
  fourLetterWords: withDefault("4lw.commands.whitelist", {
    form: "property",
    kind: list,
    default: "srvr",
    doc: "Four-letter words that the server accepts, separated by commas, or * for all. srvr is always enabled.",
  }),
  skipAcl: withDefault("skipACL", {
    form: "property",
    kind: yesNo({ fallback: false }),
    default: "no",
    doc: "With yes, ACLs are not checked, and every client has full access.",
  }),
  digestAuthEnabled: withDefault("DigestAuthenticationProvider.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Enables the digest scheme (user name and password).",
  }),
  superDigest: optional("DigestAuthenticationProvider.superDigest", {
    form: "property",
    kind: text("super:base64"),
    doc: "Digest of the superuser, who bypasses all ACLs. If unset, there is no digest superuser.",
  }),
  digestAlgorithm: withDefault("DigestAuthenticationProvider.digestAlg", {
    form: "property",
    kind: choice<(typeof digestAlgorithms)[keyof typeof digestAlgorithms]>(digestAlgorithms),
    default: "SHA1",
    doc: "Hash algorithm of digest IDs. After a change, ACLs created with the previous algorithm no longer match.",
  }),
  enforceAuthEnabled: withDefault("enforce.auth.enabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Serves only connections that have authenticated with one of enforce.auth.schemes.",
  }),
  enforceAuthSchemes: withDefault("enforce.auth.schemes", {
    form: "property",
    kind: list,
    default: "",
    doc: "Schemes that enforce.auth.enabled accepts, separated by commas.",
  }),
  enforceAuthCommands: withDefault("enforce.auth.commands", {
    form: "property",
    kind: strictFlag,
    default: "true",
    doc: "If authentication is required, also requires it for the four-letter words and admin commands cons, dump, wchc, wchp, crst, srst, orst and stmk. If false, anonymous callers can use them, as in Apache ZooKeeper.",
    whenToChange: "Set it to false if a monitoring agent needs these commands and cannot authenticate.",
  }),
  ensembleNames: optional("ensembleAuthName", {
    form: "property",
    kind: list,
    doc: "Names of this ensemble, separated by commas. A client that sends a different name with the ensemble scheme is disconnected.",
  }),
  sessionSecretFile: optional("session.secretFile", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "File with a secret of at least 32 characters, from which session passwords are derived. Must be the same on all servers. Takes precedence over a generated secret.",
    whenToChange: "Set it if you manage secrets yourself, or if secret passwords must stay valid after a restore.",
  }),
  sessionGenerateSecret: optional("session.generateSecret", {
    form: "zoo.cfg",
    kind: strictFlag,
    doc: "Generates a secret for session passwords when a new server or ensemble first starts. Existing data is not affected. Apache ZooKeeper cannot resume such sessions. If unset, an ensemble gets one if its first leader has seen that all listed members run Vivarium.",
    whenToChange:
      "Set it before the first start: to true if some members start later, or to false if Apache ZooKeeper members will be added.",
  }),
  sessionPasswords: withDefault("session.passwords", {
    form: "zoo.cfg",
    kind: choice<"secret" | "both" | "computed">({ secret: "secret", both: "both", computed: "computed" }),
    default: "secret",
    doc: "Session passwords to use if there is a secret. secret: issue and accept only passwords derived from the secret. both: also accept Apache's passwords, which are computed from the session ID. computed: accept both kinds, and issue Apache's. Setting secret or both explicitly generates a secret if there is none.",
    whenToChange:
      "Change it in steps to introduce a secret without losing sessions, or before a return to Apache ZooKeeper (docs/operations/security.md).",
  }),
  standaloneEnabled: withDefault("standaloneEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "true",
    doc: "Runs a single configured server in standalone mode. If false, it runs as an ensemble of one.",
  }),
  reconfigEnabled: withDefault("reconfigEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Enables dynamic reconfiguration of the ensemble. A standalone server always rejects reconfiguration.",
  }),
};
