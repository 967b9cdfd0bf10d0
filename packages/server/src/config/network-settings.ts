// Settings for listeners, connections, timeouts and load limits. Each key is the name of a ServerConfig field. See
// Apache's NIOServerCnxnFactory, BlueThrottle, RequestThrottler and ZooKeeperServer.

import { bytesOrPercentage, decimal, flag, host, integer, JAVA_LONG_MAX, port, strictFlag } from "./kinds.ts";
import { optional, withDefault } from "./setting.ts";

export const listenerSettings = {
  clientPort: optional("clientPort", {
    form: "zoo.cfg",
    kind: port,
    doc: "Port for client connections. 0 picks a free port. Without a zoo.cfg, the default is 2181.",
  }),
  clientPortAddress: optional("clientPortAddress", {
    form: "zoo.cfg",
    kind: host,
    doc: "Address to listen on for client connections. If unset, 0.0.0.0 or ::, the server listens on all IPv4 and IPv6 addresses. Without a zoo.cfg, the default is 127.0.0.1.",
  }),
  clientPortListenBacklog: withDefault("clientPortListenBacklog", {
    form: "zoo.cfg",
    kind: integer({ atLeast: -1 }),
    default: "-1",
    doc: "Length of the TCP accept queue of the client port. -1 uses the largest that the system allows (net.core.somaxconn on Linux).",
  }),
  reusePort: withDefault("reusePort", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Lets members of one ensemble on the same machine share a client port (SO_REUSEPORT). The kernel distributes clients among them. Requires Linux.",
    whenToChange: "Enable it to serve more reads from one machine with several observers.",
  }),
  ioThreads: withDefault("ioThreads", {
    form: "property",
    kind: integer({ min: 0, max: 64 }),
    default: "0",
    doc: "Number of worker threads that accept, read, decrypt and write client connections. With 0, the main thread does that. More than one requires Linux; elsewhere the server warns and starts one.",
    whenToChange:
      "Set it if the main thread is saturated and the machine has idle cores, especially with TLS. `vivarium doctor` reports this.",
    isExperimental: true,
  }),
  clientTcpKeepAlive: withDefault("clientTcpKeepAlive", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Enables TCP keep-alive on client connections.",
  }),
  busyPollMicros: withDefault("busyPollMicros", {
    form: "property",
    kind: integer({ min: 0, unit: "µs" }),
    default: "150",
    doc: "While requests arrive within this interval of each other, the server busy-polls this long for the next one before it sleeps. This lowers latency and raises CPU usage. 0 disables it.",
    whenToChange: "Set it to 0 if CPU usage matters more than the latency of a single busy client.",
    isExperimental: true,
  }),
  useNodeInternals: withDefault("useNodeInternals", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Uses undocumented Node.js APIs for zero-copy reads, to count file descriptors, and to answer HTTP clients that half-close. If false, the whole process does without these, reads are slower, and `busyPollMicros` has no effect. The memory and time limits of TLS and HTTP connections rely on undocumented behaviour of Node.js streams and servers in either case.",
    whenToChange: "Set it to false if a new version of Node.js breaks those APIs.",
    isExperimental: true,
  }),
  maxClientCnxns: withDefault("maxClientCnxns", {
    form: "zoo.cfg",
    kind: integer({ atLeast: -1 }),
    default: "60",
    doc: "Maximum number of concurrent connections per client address. Excess connections are closed. 0 or less means no limit.",
  }),
  maxCnxns: withDefault("maxCnxns", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "0",
    doc: "Maximum total number of client connections. At the limit, a new connection replaces one that has no session, or one from the address with the most connections. 0 or less means no limit.",
  }),
  sessionlessCnxnTimeoutMs: withDefault("nio.sessionlessCnxnTimeout", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "10000",
    doc: "Time after which a connection that has not requested a session is closed.",
  }),
};

export const timeSettings = {
  tickTimeMs: withDefault("tickTime", {
    form: "zoo.cfg",
    kind: integer({ min: 1, unit: "ms" }),
    default: "3000",
    doc: "Length of a tick, the basic time unit. Session expiry is rounded up to a tick, and initLimit and syncLimit are measured in ticks.",
  }),
  minSessionTimeoutMs: withDefault("minSessionTimeout", {
    form: "zoo.cfg",
    kind: integer({ min: -1, unit: "ms" }),
    default: "-1",
    doc: "Minimum session timeout that a client can negotiate. -1 means 2 times tickTime.",
  }),
  maxSessionTimeoutMs: withDefault("maxSessionTimeout", {
    form: "zoo.cfg",
    kind: integer({ min: -1, unit: "ms" }),
    default: "-1",
    doc: "Maximum session timeout that a client can negotiate. -1 means 20 times tickTime.",
  }),
  localSessionsEnabled: withDefault("localSessionsEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Enables local sessions, which are known only to one server and need no quorum write. They cannot own ephemeral nodes or move to another server. Has no effect on a standalone server.",
  }),
  localSessionsUpgradingEnabled: withDefault("localSessionsUpgradingEnabled", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Upgrades a local session to a global one when its client creates an ephemeral node. If false, the create fails.",
  }),
};

export const requestSettings = {
  maxBufferBytes: withDefault("jute.maxbuffer", {
    form: "unprefixed",
    kind: integer({ min: 1024, unit: "bytes" }),
    default: "1048575",
    doc: "Maximum size of a client request, and therefore of a znode. Set the same value on clients. The server warns at startup if it exceeds a quarter of `bufferMemoryLimit`.",
  }),
  globalOutstandingLimit: withDefault("globalOutstandingLimit", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "1000",
    doc: "Maximum number of requests in flight. Above it, the server stops reading from client connections (backpressure).",
  }),
  maxUnflushedBytes: withDefault("maxUnflushedBytes", {
    form: "property",
    kind: integer({ min: 1, unit: "bytes" }),
    default: "536870912",
    doc: "Maximum size of the transactions waiting to be written to disk, including those delayed while a reconfiguration is persisted. Above it, the member leaves the ensemble until its log is written, then rejoins.",
    whenToChange:
      "Lower it on a member with less than 1 GiB of memory, so that it leaves the ensemble before a stalled disk exhausts that memory.",
    isExperimental: true,
  }),
  largeRequestThresholdBytes: withDefault("largeRequestThreshold", {
    form: "property",
    kind: integer({ min: -1, unit: "bytes" }),
    default: "-1",
    doc: "Size above which a request counts towards largeRequestMaxBytes. -1 disables the check.",
  }),
  largeRequestMaxBytes: withDefault("largeRequestMaxBytes", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "104857600",
    doc: "Maximum total size of the large requests in flight. A request that exceeds it closes its connection.",
  }),
  multiReadMaxOps: withDefault("multiRead.maxOps", {
    form: "property",
    kind: integer(),
    default: "1000",
    doc: "Maximum number of operations in a multiRead. A larger one fails with BADARGUMENTS. Connections that use the protocol extensions have this limit only if you set it. 0 or less means no limit.",
  }),
  multiReadMaxResponseBytes: withDefault("multiRead.maxResponseBytes", {
    form: "property",
    kind: integer({ unit: "bytes", max: JAVA_LONG_MAX }),
    default: "67108864",
    doc: "Maximum size of the data and the lists of children that a multiRead returns. A larger one fails with BADARGUMENTS, as does a response above a quarter of `bufferMemoryLimit`. Also limits a list of children with their data. 0 or less means no limit.",
  }),
  getChildrenMaxBytes: withDefault("getChildrenMaxBytes", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "134217728",
    doc: "Maximum response size of getChildren. A larger response fails with MARSHALLINGERROR. Capped at a quarter of `bufferMemoryLimit`.",
    whenToChange:
      "Raise it if a client that cannot list in pages must read a larger list. Lower it if single lists stall other clients.",
    isExperimental: true,
  }),
  memoryLimit: withDefault("memoryLimit", {
    form: "property",
    kind: bytesOrPercentage,
    default: "90%",
    doc: "Memory limit of the process. `bufferMemoryLimit` and 45% (at most 256 MiB) for garbage are reserved. When the rest is used, writes that grow the tree fail with QUOTAEXCEEDED. A percentage refers to the machine's memory, or to the lowest limit of the process's cgroup and its ancestors. 0 means no limit.",
    whenToChange: "Set it if the server shares its machine or container with other processes.",
  }),
  bufferMemoryLimit: withDefault("bufferMemoryLimit", {
    form: "property",
    kind: bytesOrPercentage,
    default: "15%",
    doc: "Memory budget for all buffers that clients, HTTP callers and other members can grow, including watches. The budget also borrows the memory that the tree does not use. When all of that is exhausted, the largest consumer is disconnected. A percentage refers to `memoryLimit`, with a minimum of 32 MiB. 0 means no limit.",
    whenToChange:
      "Raise it if the log reports that well-behaved clients are disconnected for memory, and the tree may have less.",
  }),
  replicationMemoryLimit: withDefault("replicationMemoryLimit", {
    form: "property",
    kind: bytesOrPercentage,
    default: "50%",
    doc: "Part of the memory budget from which an ensemble member sizes its replication buffers: the committed log, the queues of lagging learners, transactions waiting for the disk, and writes in flight. A percentage refers to `bufferMemoryLimit`. With 0, only the fixed limits apply.",
    whenToChange:
      "Raise it if the leader pauses writes for lagging members, few clients are connected, and `bufferMemoryLimit` cannot grow.",
    isExperimental: true,
  }),
  authBytesPerSecond: withDefault("auth.bytesPerSecond", {
    form: "property",
    kind: integer({ min: 0, unit: "bytes" }),
    default: "2097152",
    doc: "Rate limit for the `auth` and SASL packets of all connections. Each packet counts as its size plus 1 KiB. Excess packets wait, except for the first 24 KiB per connection and minute. 0 means no limit.",
    whenToChange: "Raise it if `auth_delayed_count` grows when many clients with large tokens reconnect.",
  }),
  requestThrottleMaxRequests: withDefault("request_throttle_max_requests", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "0",
    doc: "Number of requests in flight above which new requests are delayed. 0 or less disables request throttling.",
  }),
  requestThrottleDropStale: withDefault("request_throttle_drop_stale", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "Drops requests that became stale while they were throttled, and closes their connections.",
  }),
  requestStaleLatencyCheck: withDefault("request_stale_latency_check", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Treats a request as stale if it has waited longer than its session timeout.",
  }),
  throttledOpWaitTimeMs: withDefault("throttled_op_wait_time", {
    form: "property",
    kind: integer({ min: 0, unit: "ms" }),
    default: "0",
    doc: "A request that is throttled for longer than this fails with THROTTLEDOP. 0 disables the limit.",
  }),
};

export const connectionThrottleSettings = {
  connectionThrottleTokens: withDefault("connection_throttle_tokens", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "0",
    doc: "Capacity of the token bucket that limits the rate of new connections. A connection is refused when the bucket is empty. 0 or less disables connection throttling.",
  }),
  connectionThrottleFillTimeMs: withDefault("connection_throttle_fill_time", {
    form: "property",
    kind: integer({ min: 1, unit: "ms" }),
    default: "1",
    doc: "Interval at which the token bucket is refilled.",
  }),
  connectionThrottleFillCount: withDefault("connection_throttle_fill_count", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "1",
    doc: "Number of tokens added to the bucket every connection_throttle_fill_time.",
  }),
  connectionThrottleFreezeTimeMs: withDefault("connection_throttle_freeze_time", {
    form: "property",
    kind: integer({ min: -1, unit: "ms" }),
    default: "-1",
    doc: "Interval at which the probability of dropping a connection is adjusted. -1 disables random dropping.",
  }),
  connectionThrottleDropIncrease: withDefault("connection_throttle_drop_increase", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0.02",
    doc: "Amount by which the drop probability increases when the bucket is empty.",
  }),
  connectionThrottleDropDecrease: withDefault("connection_throttle_drop_decrease", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0.002",
    doc: "Amount by which the drop probability decreases when the bucket is filled to connection_throttle_decrease_ratio.",
  }),
  connectionThrottleDecreaseRatio: withDefault("connection_throttle_decrease_ratio", {
    form: "property",
    kind: decimal({ min: 0, max: 1 }),
    default: "0",
    doc: "Fraction of the bucket's capacity at which the drop probability starts to decrease.",
  }),
  connectionThrottleWeightEnabled: withDefault("connection_throttle_weight_enabled", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Charges each connection the weight of its session type instead of one token.",
  }),
  connectionThrottleGlobalSessionWeight: withDefault("connection_throttle_global_session_weight", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "3",
    doc: "Number of tokens that a new global session costs.",
  }),
  connectionThrottleRenewSessionWeight: withDefault("connection_throttle_renew_session_weight", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "2",
    doc: "Number of tokens that reconnecting to a session costs.",
  }),
  connectionThrottleLocalSessionWeight: withDefault("connection_throttle_local_session_weight", {
    form: "property",
    kind: integer({ min: 1 }),
    default: "1",
    doc: "Number of tokens that a new local session costs.",
  }),
};
