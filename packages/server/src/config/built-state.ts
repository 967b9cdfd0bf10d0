// Settings of the data directory, the transaction log, snapshots, the tree and who may do what. Field = name in ServerConfig.
// Facts: reference/zookeeper-features.md 4.5, disk-format.md; FileTxnLog, FileTxnSnapLog, SyncRequestProcessor.

import { choice, flag, integer, list, strictFlag, text, word, yesNo } from "./kinds.ts";
import { built, optional } from "./setting.ts";

const maxKib = Math.floor(Number.MAX_SAFE_INTEGER / 1024);

export const storageSettings = {
  dataDir: optional("dataDir", {
    form: "zoo.cfg",
    kind: word("directory"),
    doc: "The directory of snapshots, and of the transaction log unless dataLogDir is set. Without a zoo.cfg: ./data.",
  }),
  dataLogDir: optional("dataLogDir", {
    form: "zoo.cfg",
    kind: word("directory"),
    doc: "The directory of the transaction log; a disk of its own makes writes faster. Left out: the dataDir.",
  }),
  datadirAutocreate: built("datadir.autocreate", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Creates missing data directories. With false a missing one stops the server.",
  }),
  dbAutocreate: built("db.autocreate", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Takes an empty data directory for a new database. With false it needs a file named initialize in dataLogDir.",
  }),
  preAllocBytes: built("preAllocSize", {
    form: "property",
    kind: integer({ min: -maxKib, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "65536",
    doc: "By how much a transaction log file grows at a time, ahead of what is written. 0 or less: not at all.",
  }),
  forceSync: built("forceSync", {
    form: "property",
    kind: yesNo({ unlessSaid: true }),
    default: "yes",
    doc: "With no, writes are acknowledged before they are on disk: a power failure loses them.",
  }),
  watermarkIntervalMs: built("watermarkInterval", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "1000",
    doc: "How soon after a write the watermark file records it as durable. After a crash, corruption of the transactions of this last interval cannot be told from an interrupted write. Vivarium's own.",
  }),
  truncatedLogRetainCount: built("truncatedLogRetainCount", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "10",
    doc: "How many log tails that recovery truncated are kept in the directory truncated-logs of dataLogDir. Vivarium's own.",
  }),
  fsyncWarningThresholdMs: built("fsync.warningthresholdms", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "1000",
    doc: "A log flush that takes longer than this is reported.",
  }),
  flushDelayMs: built("flushDelay", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "How long a write may wait for others to share its flush. 0: it waits for none.",
  }),
  maxBatchSize: built("maxBatchSize", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "1000",
    doc: "Writes after which a flush is due even though more are waiting.",
  }),
  snapCount: built("snapCount", {
    form: "property",
    kind: integer({ atLeast: 2 }),
    default: "100000",
    doc: "Transactions after which a snapshot is due; the real number is drawn between half of it and all of it.",
  }),
  snapSizeLimitBytes: built("snapSizeLimitInKb", {
    form: "property",
    kind: integer({ min: -maxKib, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "4194304",
    doc: "Bytes of log after which a snapshot is due, drawn like snapCount. 0 or less: no such limit.",
  }),
  txnLogSizeLimitBytes: built("txnLogSizeLimitInKb", {
    form: "property",
    kind: integer({ min: -maxKib, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "-1",
    doc: "Size at which a new transaction log file is begun, snapshot or not. 0 or less: no limit.",
  }),
  snapshotCompression: built("snapshot.compression.method", {
    form: "property",
    kind: choice<"" | "gz" | "snappy">({ "": "", gz: "gz", snappy: "snappy" }),
    default: "",
    doc: "How new snapshots are compressed. Existing ones are read by their file name, whatever this says.",
  }),
  snapshotTrustEmpty: built("snapshot.trust.empty", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Starts from transaction logs alone when no snapshot is there. For upgrades from 3.4 only; set it back after.",
  }),
  serializeLastProcessedZxid: built("serializeLastProcessedZxid.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Writes the last applied zxid into snapshots.",
  }),
  autopurgeSnapRetainCount: built("autopurge.snapRetainCount", {
    form: "zoo.cfg",
    kind: integer({ atLeast: 3 }),
    default: "3",
    doc: "Snapshots that purging keeps, with the logs that belong to them. At least 3.",
  }),
  autopurgePurgeIntervalHours: built("autopurge.purgeInterval", {
    form: "zoo.cfg",
    kind: integer({ unit: "hours" }),
    default: "0",
    doc: "How often old snapshots and logs are deleted. 0 or less: never.",
  }),
};

export const treeSettings = {
  digestEnabled: built("digest.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Keeps a digest of the whole tree and writes it into log and snapshots, so that a wrong replica is noticed.",
  }),
  digestOnMismatch: built("digest.onMismatch", {
    form: "property",
    kind: choice<"compare" | "log">({ compare: "compare", log: "log" }),
    default: "compare",
    doc: "With compare, a digest mismatch opens an alarm and the members compare recomputed digests; a member that a quorum contradicts stops serving. With log, the mismatch is only logged and counted, as in Apache ZooKeeper, and an existing alarm is discarded. Vivarium's own.",
  }),
  digestCompareIntervalMs: built("digest.compareIntervalMs", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "10000",
    doc: "The minimum pause between two digest comparisons of the same members. The pause is also at least ten times as long as the leader took to recompute its digest. Vivarium's own.",
  }),
  digestCompareTimeoutMs: built("digest.compareTimeoutMs", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "120000",
    doc: "How long the leader waits for the members to recompute their digests. Vivarium's own.",
  }),
  closeSessionTxnEnabled: built("closeSessionTxn.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Lists the deleted ephemerals in the transaction that closes a session. Vivarium does so in any case.",
  }),
  enforceQuota: built("enforceQuota", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Refuses writes beyond a hard quota, and reports those beyond a soft one.",
  }),
  ephemeralNodesTotalByteLimit: built("ephemeralNodes.total.byte.limit", {
    form: "property",
    kind: integer({ min: -1, unit: "bytes" }),
    default: "62914560",
    doc: "Bytes that the paths of one session's ephemerals may take together, 4 more for each; more are refused. Its end is one packet between servers, who take 64 MiB or twice jute.maxbuffer. -1: no limit.",
  }),
  extendedTypesEnabled: built("extendedTypesEnabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Allows TTL znodes.",
  }),
  emulate353TtlNodes: built("emulate353TTLNodes", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Reads TTL znodes in the encoding of release 3.5.3.",
  }),
  containerCheckIntervalMs: built("znode.container.checkIntervalMs", {
    form: "unprefixed",
    kind: integer({ min: 1, unit: "ms" }),
    default: "60000",
    doc: "How often empty containers and expired TTL znodes are looked for.",
  }),
  containerMaxPerMinute: built("znode.container.maxPerMinute", {
    form: "unprefixed",
    kind: integer({ min: 1 }),
    default: "10000",
    doc: "Containers and TTL znodes deleted per minute at most.",
  }),
  containerMaxNeverUsedIntervalMs: built("znode.container.maxNeverUsedIntervalMs", {
    form: "unprefixed",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "A container that never had a child is deleted after this time. 0: never.",
  }),
};

export const auditSettings = {
  auditEnabled: built("audit.enable", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Writes down who changed what: each server what its own clients asked for.",
  }),
  auditFile: optional("audit.file", {
    form: "property",
    kind: word("file"),
    doc: "Where to. Left out: the server's own log. Vivarium's own; Apache has it in logback.xml.",
  }),
  auditFormat: built("audit.format", {
    form: "property",
    kind: choice<"apache" | "json">({ apache: "apache", json: "json" }),
    default: "apache",
    doc: "The lines of that file: as Apache writes them, or JSON. Vivarium's own.",
  }),
  auditMaxFileBytes: built("audit.maxFileSizeInKb", {
    form: "property",
    kind: integer({ min: 1, max: maxKib, unit: "KiB", scale: 1024 }),
    default: "10240",
    doc: "Size at which that file is put aside, and a new one begun. Vivarium's own.",
  }),
  auditMaxFiles: built("audit.maxFiles", {
    form: "property",
    kind: integer({ min: 1, max: 1000 }),
    default: "10",
    doc: "How many files are kept that were put aside. Vivarium's own.",
  }),
};

/** MessageDigest names of Java, and what Node.js calls them. */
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
  fourLetterWords: built("4lw.commands.whitelist", {
    form: "property",
    kind: list,
    default: "srvr",
    doc: "Four-letter words the server answers, separated by commas, or * for all. srvr is always answered.",
  }),
  skipAcl: built("skipACL", {
    form: "property",
    kind: yesNo({ unlessSaid: false }),
    default: "no",
    doc: "With yes no ACL is checked: everybody may do everything.",
  }),
  digestAuthEnabled: built("DigestAuthenticationProvider.enabled", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Offers the digest scheme (user and password).",
  }),
  superDigest: optional("DigestAuthenticationProvider.superDigest", {
    form: "property",
    kind: text("super:base64"),
    doc: "The digest of the superuser, to whom no ACL applies. Left out: there is none.",
  }),
  digestAlgorithm: built("DigestAuthenticationProvider.digestAlg", {
    form: "property",
    kind: choice<(typeof digestAlgorithms)[keyof typeof digestAlgorithms]>(digestAlgorithms),
    default: "SHA1",
    doc: "The hash behind digest ids. ACLs made with another one no longer match.",
  }),
  enforceAuthEnabled: built("enforce.auth.enabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Serves only connections that have authenticated with one of enforce.auth.schemes.",
  }),
  enforceAuthSchemes: built("enforce.auth.schemes", {
    form: "property",
    kind: list,
    default: "",
    doc: "The schemes that enforce.auth.enabled asks for, separated by commas.",
  }),
  enforceAuthCommands: built("enforce.auth.commands", {
    form: "property",
    kind: strictFlag,
    default: "true",
    doc: "Where authentication is required, it also applies to the four-letter words and admin commands cons, dump, wchc, wchp, crst, srst, orst and stmk. With false they answer anonymous callers, as in Apache ZooKeeper. Vivarium's own.",
  }),
  ensembleNames: optional("ensembleAuthName", {
    form: "property",
    kind: list,
    doc: "Names of this ensemble, separated by commas. A client that gives another one (scheme ensemble) is turned away.",
  }),
  sessionSecretFile: optional("session.secretFile", {
    form: "zoo.cfg",
    kind: word("file"),
    doc: "A file with a secret of 32 characters or more, the same on every server, from which session passwords are derived. It takes precedence over a generated secret. Vivarium's own.",
  }),
  sessionGenerateSecret: optional("session.generateSecret", {
    form: "zoo.cfg",
    kind: strictFlag,
    doc: "Generates a secret for session passwords when a new server or ensemble first starts. Existing data is not affected. Apache ZooKeeper cannot resume such sessions. Left out: true on a standalone server, false in an ensemble. Vivarium's own.",
  }),
  sessionPasswords: built("session.passwords", {
    form: "zoo.cfg",
    kind: choice<"secret" | "both" | "computed">({ secret: "secret", both: "both", computed: "computed" }),
    default: "secret",
    doc: "Which session passwords are used if there is a secret. secret: only those derived from it. both: computed ones, as Apache's, are accepted too. computed: both are accepted, and computed ones are issued. Writing secret or both generates a secret if there is none.",
  }),
  standaloneEnabled: built("standaloneEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "true",
    doc: "A single server runs as a standalone server. With false it runs as an ensemble of one.",
  }),
  reconfigEnabled: built("reconfigEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Allows changing the members of an ensemble. A standalone server refuses the request either way.",
  }),
};
