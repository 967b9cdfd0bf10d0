import { EventType } from "@vivarium/core/protocol";
import type { CpuMonitor } from "./cpu-monitor.ts";
import { namespaceKey } from "./namespace-key.ts";
import { PipelineStats } from "./pipeline-stats.ts";
import { Distribution, Summary } from "./summary.ts";

/** Maps an opcode, from -11 (closeSession) to the highest of the extensions, to an array index. */
const operationIndex = (type: number) => (type + 16) & 1023;

/** Why a client connection was not kept through a leader change. See docs/operations/high-availability.md. */
export type NotKeptReason =
  | "unsupported"
  | "sync_limit"
  | "busy"
  | "timeout"
  | "same_epoch"
  | "data_replaced"
  | "read_only"
  | "session_moved"
  | "session_ended"
  | "closed";

/** The fields of a `TenantUsage` that a server counts. */
export interface TenantCounters {
  /** The czxid of the tenant's definition, which tells it from an earlier tenant of the same name. */
  readonly czxid: number;
  requests: number;
  throttled: number;
}

/**
 * The counters and distributions behind `srvr`, `stat` and `mntr`. They last until the process exits or receives
 * `srst`.
 * @see ServerStats, ServerMetrics
 */
export class ServerStats {
  // Packets and bytes
  received = 0;
  sent = 0;
  bytesReceived = 0;
  /** Bytes of replies and of watch events, excluding length prefixes. */
  responseBytes = 0;
  watchBytes = 0;
  lastResponseBytes = -1;
  minResponseBytes = -1;
  maxResponseBytes = -1;

  // Requests and their latency
  readonly readLatency = new Distribution();
  readonly updateLatency = new Distribution();
  throttleWaits = 0;
  /** The wait time of requests that could not be processed on arrival. */
  readonly throttleWait = new Distribution();
  throttledOps = 0;
  /** How often each rateLimit.X rule paused a connection or refused a request, by rule name. */
  readonly rateWaits = new Map<string, number>();
  readonly rateRefusals = new Map<string, number>();
  /** By the tenant's name. `tenantUsages` drops the entries of deleted tenants. */
  readonly tenants = new Map<string, TenantCounters>();
  /** Bytes of each read and write, by top-level path. */
  readonly readBytes = new Map<string, Distribution>();
  readonly writeBytes = new Map<string, Distribution>();
  staleRequestsDropped = 0;
  /** Writes that completed after their client had disconnected. */
  staleReplies = 0;
  largeRequestsRejected = 0;
  authFailed = 0;
  authDelayed = 0;
  /** Auth packets of the scheme `ensemble`, by outcome. */
  readonly ensembleAuth = { success: 0, fail: 0, skip: 0 };
  readonly pipeline = new PipelineStats();
  /** Requests answered, by `operationIndex` of their type. */
  readonly #operations = new Float64Array(1024);

  // Write resolution
  resolutionsKnown = 0;
  resolutionsUnknown = 0;
  outcomesReturned = 0;
  writesFenced = 0;
  writeHistoryRetentionMs = 0;

  // Connections and sessions
  connectionRequests = 0;
  /** ConnectRequests that resumed a session. */
  revalidations = 0;
  /** Connections refused by a connection limit or by the connection throttle. */
  connectionsRejected = 0;
  /** Connections closed because the server was not serving. */
  connectionsUnserved = 0;
  /** Connections that their clients ended without closeSession. */
  connectionsDropped = 0;
  sessionlessExpired = 0;
  /** Plaintext connections from this machine and from other machines. */
  plaintextLocal = 0;
  plaintextRemote = 0;
  /** Plaintext connections to an admin port that accepts both plaintext and TLS. */
  plainToAdmin = 0;
  /** Handshakes that failed, and handshakes refused by a limit. */
  handshakesFailed = 0;
  handshakesRefused = 0;
  sessionsExpired = 0;
  /** Tokens missing from the connection throttle's bucket at each ConnectRequest. */
  readonly tokenDeficit = new Distribution();

  // Disk
  /** The fsync time and the size of each batch of transactions. */
  readonly fsync = new Distribution();
  readonly batchSize = new Distribution();
  /** Fsyncs slower than the warning threshold. */
  slowSyncs = 0;
  readonly logWait = new Distribution();
  readonly logWaitAndSync = new Distribution();
  readonly snapshots = new Distribution();
  /** Outcomes of the admin commands `snapshot` and `restore`. */
  snapshotErrors = 0;
  snapshotsRefused = 0;
  readonly restores = new Distribution();
  restoreErrors = 0;
  restoresRefused = 0;
  /** The archive has every write acknowledged before this time, in milliseconds since 1970; undefined before its first run. */
  archivedMs: number | undefined;
  /** Milliseconds since `archivedMs`, or since the archive was started; undefined without an archive. */
  archiveAgeMs: (() => number) | undefined;
  archiveErrors = 0;
  /** The last stored backup has every write acknowledged before this time, in milliseconds since 1970. */
  lastBackupMs: number | undefined;
  readonly dbInit = new Distribution();
  readonly startupSnapLoad = new Distribution();
  readonly startupTxnsLoad = new Distribution();
  readonly startupTxns = new Distribution();

  // Tree
  /** Time from the leader's timestamp in a transaction's header until it is applied on this server. */
  readonly propagation = new Distribution();
  digestMismatches = 0;
  /** Watchers notified per change, by event type. Changes without a watcher are not counted. */
  readonly watchersOfCreated = new Distribution();
  readonly watchersOfDeleted = new Distribution();
  readonly watchersOfChanged = new Distribution();
  readonly watchersOfChildren = new Distribution();
  watchEventsReplayed = 0;
  watchReplayGaps = 0;
  /** Writes refused by a quota, by top-level path. */
  readonly quotaExceeded = new Map<string, number>();
  /** Empty containers and expired TTL nodes that were deleted. */
  containersDeleted = 0;
  readonly ttlNodes = { created: 0, deleted: 0 };

  // Ensemble
  /** Client connections that have continued under a new leader. */
  connectionsKept = 0;
  requestsReplayed = 0;
  /** Client connections that were closed when a term ended, or while they were held. */
  readonly connectionsNotKept = new Map<NotKeptReason, number>();
  /** The number of elections, their duration, and the time during which this server served no clients. */
  lookingCount = 0;
  readonly electionTime = new Distribution();
  readonly unavailable = new Distribution();
  /** The part of `unavailable` that ended with this server as the leader. */
  readonly leaderUnavailable = new Distribution();
  /** Leader: proposals, commits, learner syncs and session revalidations. */
  proposals = 0;
  commits = 0;
  snapshotsSent = 0;
  diffsSent = 0;
  readonly snapshotSyncsInFlight = new Distribution();
  readonly diffSyncsInFlight = new Distribution();
  revalidationsReceived = 0;
  /** Time from a proposal to its acknowledgement by a quorum, and by each server (keyed by server ID). */
  readonly quorumAck = new Distribution();
  readonly acks = new Map<string, Distribution>();
  /** The packets in each write to a learner, and how long the first of them waited (keyed by server ID). */
  readonly learnerQueueSizes = new Map<string, Distribution>();
  readonly learnerQueueWaits = new Map<string, Distribution>();
  /** Learner: proposals, commits and sync times. */
  proposalsReceived = 0;
  commitsReceived = 0;
  readonly followerSync = new Distribution();
  readonly observerSync = new Distribution();
  /** Time from the leader's timestamp in a transaction's header to the arrival of its proposal and of its commit. */
  readonly proposalLatency = new Distribution();
  readonly commitLatency = new Distribution();
  /** Time from the leader's timestamp in a transaction's header until it is durable on this server. */
  readonly ackCreation = new Distribution();
  /** Time that a follower takes to pass a commit on to its observers. */
  readonly observerRelay = new Distribution();

  /** Process pauses measured by `watchForPauses`. */
  readonly pauses = new Distribution();
  /** Undefined until the server has started, and on a server with virtual time. */
  cpu: CpuMonitor | undefined;

  /** The combined latency of reads and writes. */
  get latency(): Summary {
    return Summary.merge(this.readLatency, this.updateLatency);
  }

  /** Resets all statistics except the progress of the archive and of backups, and the CPU usage. */
  reset(): void {
    const { archivedMs, archiveAgeMs, lastBackupMs, cpu } = this;
    Object.assign(this, new ServerStats(), { archivedMs, archiveAgeMs, lastBackupMs, cpu });
    this.#operations.fill(0);
  }

  /** Counts an answered request of this type. */
  recordOperation(type: number): void {
    const at = operationIndex(type);
    this.#operations[at] = (this.#operations[at] as number) + 1;
  }

  /** How many requests of these types were answered; of all types when none is given. */
  operations(...types: readonly number[]): number {
    if (types.length === 0) return this.#operations.reduce((sum, count) => sum + count, 0);
    return types.reduce((sum, type) => sum + (this.#operations[operationIndex(type)] as number), 0);
  }

  recordResponse(bytes: number): void {
    this.sent++;
    this.responseBytes += bytes;
    this.lastResponseBytes = bytes;
    if (this.minResponseBytes === -1 || bytes < this.minResponseBytes) this.minResponseBytes = bytes;
    if (bytes > this.maxResponseBytes) this.maxResponseBytes = bytes;
  }

  /** Records how many watchers a change notified. */
  recordWatchersNotified(type: EventType, watchers: number): void {
    if (type === EventType.NodeCreated) this.watchersOfCreated.add(watchers);
    else if (type === EventType.NodeDeleted) this.watchersOfDeleted.add(watchers);
    else if (type === EventType.NodeDataChanged) this.watchersOfChanged.add(watchers);
    else if (type === EventType.NodeChildrenChanged) this.watchersOfChildren.add(watchers);
  }

  recordNotKept(reason: NotKeptReason): void {
    this.connectionsNotKept.set(reason, (this.connectionsNotKept.get(reason) ?? 0) + 1);
  }

  /** Counts a write refused by the quota of the subtree at `path`. */
  recordQuotaExceeded(path: string): void {
    const namespace = namespaceKey(this.quotaExceeded, path);
    this.quotaExceeded.set(namespace, (this.quotaExceeded.get(namespace) ?? 0) + 1);
  }

  /** Records how long server `id` took to acknowledge a proposal. */
  recordAck(id: number, tookMs: number): void {
    distributionOf(this.acks, id).add(tookMs);
  }

  /** Records that queued packets were written to the connection of server `id`. */
  recordLearnerWrite(id: number, packets: number, waitedMs: number): void {
    distributionOf(this.learnerQueueSizes, id).add(packets);
    distributionOf(this.learnerQueueWaits, id).add(waitedMs);
  }

  recordWatchEvent(bytes: number): void {
    this.sent++;
    this.watchBytes += bytes;
  }
}

function distributionOf(byServer: Map<string, Distribution>, id: number): Distribution {
  const key = String(id);
  let distribution = byServer.get(key);
  if (distribution === undefined) {
    distribution = new Distribution();
    byServer.set(key, distribution);
  }
  return distribution;
}
