// Settings of listeners, connections, time and load limits. The field is the name in ServerConfig, units last.
// Facts: reference/zookeeper-features.md 4.5; NIOServerCnxnFactory, BlueThrottle, RequestThrottler, ZooKeeperServer.

import { bytesOrShare, decimal, flag, host, integer, port, strictFlag } from "./kinds.ts";
import { built, optional } from "./setting.ts";

export const listenerSettings = {
  clientPort: optional("clientPort", {
    form: "zoo.cfg",
    kind: port,
    doc: "The port clients connect to. Without a zoo.cfg: 2181. 0 lets the system choose.",
  }),
  clientPortAddress: optional("clientPortAddress", {
    form: "zoo.cfg",
    kind: host,
    doc: "The address to listen on for clients. Left out, 0.0.0.0 or ::, every address of the machine, IPv4 and IPv6 (without a zoo.cfg: 127.0.0.1).",
  }),
  clientPortListenBacklog: built("clientPortListenBacklog", {
    form: "zoo.cfg",
    kind: integer({ min: -1 }),
    default: "-1",
    doc: "Connections the system may hold before the server accepts them. -1: the default of the platform.",
  }),
  reusePort: built("reusePort", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Members of one ensemble on one machine may listen on the same client port, and the system spreads clients over them. Needs Linux and Node.js 22.12 or later. Vivarium's own.",
  }),
  clientTcpKeepAlive: built("clientTcpKeepAlive", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Turns on TCP keep-alive for client connections.",
  }),
  busyPollMicros: built("busyPollMicros", {
    form: "property",
    kind: integer({ min: 0, unit: "µs" }),
    default: "150",
    doc: "While requests come this quickly one after another, the server looks for the next for so long before it sleeps: no waking, quicker answers, a busy processor. 0: never. Vivarium's own.",
  }),
  useNodeInternals: built("useNodeInternals", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Uses undocumented Node.js APIs for zero-copy reads and to count file descriptors. Set it to false if a new version of Node.js breaks them: the whole process then uses only documented APIs, which are slower, and `busyPollMicros` has no effect. Vivarium only.",
  }),
  maxClientCnxns: built("maxClientCnxns", {
    form: "zoo.cfg",
    kind: integer({ min: -1 }),
    default: "60",
    doc: "Connections one client address may hold at a time; further ones are closed. 0 or less: no limit.",
  }),
  maxCnxns: built("maxCnxns", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "0",
    doc: "Connections all clients together may hold. At the limit, a connection without a session or one of the address with the most yields to a new one. 0 or less: no limit.",
  }),
  spareFileDescriptors: built("spareFileDescriptors", {
    form: "property",
    kind: integer({ min: 32 }),
    default: "64",
    doc: "File descriptors that clients leave free, of those the process may have (ulimit -n): for the server's own files and for other servers, whose connections leave 32. Further clients are refused. Fewer where the process may have fewer than 256. Vivarium's own.",
  }),
  sessionlessCnxnTimeoutMs: built("nio.sessionlessCnxnTimeout", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "10000",
    doc: "A connection that has not asked for a session after this time is closed.",
  }),
};

export const timeSettings = {
  tickTimeMs: built("tickTime", {
    form: "zoo.cfg",
    kind: integer({ min: 1, unit: "ms" }),
    default: "3000",
    doc: "The basic unit of time: sessions expire on its multiples, and other limits count in it.",
  }),
  minSessionTimeoutMs: built("minSessionTimeout", {
    form: "zoo.cfg",
    kind: integer({ min: -1, unit: "ms" }),
    default: "-1",
    doc: "The shortest session timeout a client can get. -1: twice the tickTime.",
  }),
  maxSessionTimeoutMs: built("maxSessionTimeout", {
    form: "zoo.cfg",
    kind: integer({ min: -1, unit: "ms" }),
    default: "-1",
    doc: "The longest session timeout a client can get. -1: twenty times the tickTime.",
  }),
  localSessionsEnabled: built("localSessionsEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Sessions that only their own server knows, and that cost an ensemble nothing. They cannot have ephemeral nodes, nor move to another server. A standalone server has none.",
  }),
  localSessionsUpgradingEnabled: built("localSessionsUpgradingEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Makes a local session known to all when its client creates an ephemeral node, which is refused otherwise.",
  }),
};

export const requestSettings = {
  maxBufferBytes: built("jute.maxbuffer", {
    form: "unprefixed",
    kind: integer({ min: 1024, unit: "bytes" }),
    default: "1048575",
    doc: "The largest request a client may send, and so the largest znode. Clients need the same value.",
  }),
  globalOutstandingLimit: built("globalOutstandingLimit", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "1000",
    doc: "Requests that may be in work at a time; above it the server stops reading from its connections.",
  }),
  globalOutstandingBytes: built("globalOutstandingBytes", {
    form: "property",
    kind: integer({ min: 1, unit: "bytes" }),
    default: "16777216",
    doc: "Limits the total size of the large writes (above 16 KiB) that this server has in flight. Further large writes wait. The effective limit is at most an eighth of `bufferMemoryLimit`. Vivarium's own.",
  }),
  maxUnflushedBytes: built("maxUnflushedBytes", {
    form: "property",
    kind: integer({ min: 1, unit: "bytes" }),
    default: "536870912",
    doc: "A member with more than this many bytes of transactions waiting for its disk, including those held back while a reconfig is stored, leaves the ensemble until its log is written, then rejoins. Vivarium's own.",
  }),
  largeRequestThresholdBytes: built("largeRequestThreshold", {
    form: "property",
    kind: integer({ min: -1, unit: "bytes" }),
    default: "-1",
    doc: "Requests above this size count as large. -1: none does.",
  }),
  largeRequestMaxBytes: built("largeRequestMaxBytes", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "104857600",
    doc: "What all large requests in work may add up to; a request beyond it closes its connection.",
  }),
  multiReadMaxBytes: built("multiReadMaxBytes", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "33554432",
    doc: "A multiRead whose answer has grown beyond this, and that asks for more, is refused with MARSHALLINGERROR. At most a quarter of `bufferMemoryLimit` is used.",
  }),
  getChildrenMaxBytes: built("getChildrenMaxBytes", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "134217728",
    doc: "A list of children that would be larger is refused with MARSHALLINGERROR. At most a quarter of `bufferMemoryLimit` is used. Vivarium's own.",
  }),
  memoryLimit: built("memoryLimit", {
    form: "property",
    kind: bytesOrShare,
    default: "90%",
    doc: "The memory that the whole process may hold. `bufferMemoryLimit` and 45% (at most 256 MiB) for garbage are reserved; when the rest is used, writes that make the tree grow are refused with QUOTAEXCEEDED. A share is one of the machine's memory, or of the control group's (cgroup) where that is less. 0: no limit. Vivarium's own.",
  }),
  bufferMemoryLimit: built("bufferMemoryLimit", {
    form: "property",
    kind: bytesOrShare,
    default: "15%",
    doc: "The memory budget: the total of all buffers that clients, HTTP callers and other members can grow, watches included. When it is exhausted, the largest consumer is disconnected. A share is one of `memoryLimit`, and at least 32 MiB. 0: no limit. Vivarium's own.",
  }),
  replicationMemoryLimit: built("replicationMemoryLimit", {
    form: "property",
    kind: bytesOrShare,
    default: "50%",
    doc: "The part of the memory budget from which an ensemble member sizes its replication buffers: the committed log, the queues of lagging learners, transactions waiting for the disk, and writes in flight. A share is one of `bufferMemoryLimit`. 0: only the fixed limits apply. Vivarium's own.",
  }),
  authMaxPacketBytes: built("auth.maxPacketBytes", {
    form: "property",
    kind: integer({ min: 1024, unit: "bytes" }),
    default: "131072",
    doc: "An `auth` packet larger than this is refused with AUTHFAILED before it is parsed. Vivarium's own.",
  }),
  authBytesPerSecond: built("auth.bytesPerSecond", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "2097152",
    doc: "The rate at which the `auth` and SASL packets of all connections are processed; each counts for its size plus 1 KiB. Packets beyond it wait. The first 24 KiB per connection and minute never wait. 0: no limit. Vivarium's own.",
  }),
  watchMemoryLimit: built("watchMemoryLimit", {
    form: "property",
    kind: bytesOrShare,
    default: "40%",
    doc: "While watches take more than this, about 200 bytes each, the connection that has most is closed. A share is one of Node's heap (`--max-old-space-size`). 0: no limit. Vivarium's own.",
  }),
  treeHeapLimit: built("treeHeapLimit", {
    form: "property",
    kind: bytesOrShare,
    default: "25%",
    doc: "While distinct ACLs and quotas take more than this, new ones are refused with QUOTAEXCEEDED. A share is one of Node's heap. 0: no limit. Vivarium's own.",
  }),
  requestThrottleMaxRequests: built("request_throttle_max_requests", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "0",
    doc: "Requests that may be in work before new ones are held back. 0 or less: never hold back.",
  }),
  requestThrottleDropStale: built("request_throttle_drop_stale", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Drops requests that turned stale while they were held back, and closes their connection.",
  }),
  requestStaleLatencyCheck: built("request_stale_latency_check", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "A request that waited longer than its session's timeout is stale.",
  }),
  throttledOpWaitTimeMs: built("throttled_op_wait_time", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "A request held back longer than this is answered THROTTLEDOP instead of being done. 0: never.",
  }),
};

export const connectionThrottleSettings = {
  connectionThrottleTokens: built("connection_throttle_tokens", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "0",
    doc: "Size of the token bucket new sessions draw from; without tokens a connection is refused. 0 or less: off.",
  }),
  connectionThrottleFillTimeMs: built("connection_throttle_fill_time", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "1",
    doc: "Time after which the bucket gets new tokens.",
  }),
  connectionThrottleFillCount: built("connection_throttle_fill_count", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "1",
    doc: "Tokens the bucket gets each connection_throttle_fill_time.",
  }),
  connectionThrottleFreezeTimeMs: built("connection_throttle_freeze_time", {
    form: "property",
    kind: integer({ min: -1, unit: "ms" }),
    default: "-1",
    doc: "How often the probability of refusing a connection is adjusted. -1: no random refusing.",
  }),
  connectionThrottleDropIncrease: built("connection_throttle_drop_increase", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0.02",
    doc: "What the probability of refusing rises by when the bucket is empty.",
  }),
  connectionThrottleDropDecrease: built("connection_throttle_drop_decrease", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0.002",
    doc: "What the probability of refusing falls by when the bucket is full enough.",
  }),
  connectionThrottleDecreaseRatio: built("connection_throttle_decrease_ratio", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0",
    doc: "The share of the bucket that counts as full enough.",
  }),
  connectionThrottleWeightEnabled: built("connection_throttle_weight_enabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Makes a connection cost as many tokens as its kind of session weighs.",
  }),
  connectionThrottleGlobalSessionWeight: built("connection_throttle_global_session_weight", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "3",
    doc: "Tokens a new session costs.",
  }),
  connectionThrottleRenewSessionWeight: built("connection_throttle_renew_session_weight", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "2",
    doc: "Tokens a reconnecting session costs.",
  }),
  connectionThrottleLocalSessionWeight: built("connection_throttle_local_session_weight", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "1",
    doc: "Tokens a new local session costs.",
  }),
};
