/**
 * What the server counts of itself: the figures behind `srvr`, `stat` and `mntr`. They live as long as the process, or
 * until the word `srst`. @see ServerStats, ServerMetrics
 */

import { EventType } from "@vivarium/core/protocol";
import { namespaceKey } from "./namespace-key.ts";
import { Distribution, Summary } from "./summary.ts";

/** Types are from -11 (closeSession) to 107 (whoAmI). */
const operationIndex = (type: number) => (type + 16) & 127;

export class ServerStats {
  // Packets and bytes
  received = 0;
  sent = 0;
  bytesReceived = 0;
  /** Bytes of replies, and of watch events, without their lengths. */
  responseBytes = 0;
  watchBytes = 0;
  lastResponseBytes = -1;
  minResponseBytes = -1;
  maxResponseBytes = -1;

  // Requests answered, and how long they took from their arrival
  readonly readLatency = new Distribution();
  readonly updateLatency = new Distribution();
  throttleWaits = 0;
  /** How long those waited that could not be taken up when they came. */
  readonly throttleWait = new Distribution();
  throttledOps = 0;
  /** By the name of a rateLimit.X: how often it made a connection wait, and refused a request. */
  readonly rateWaits = new Map<string, number>();
  readonly rateRefusals = new Map<string, number>();
  /** Bytes of each read and write, by the first part of its path. */
  readonly readBytes = new Map<string, Distribution>();
  readonly writeBytes = new Map<string, Distribution>();
  staleRequestsDropped = 0;
  /** To clients that had gone. */
  staleReplies = 0;
  largeRequestsRejected = 0;
  authFailed = 0;
  authDelayed = 0;
  /** Requests answered, by `operationIndex` of their type. */
  readonly #operations = new Float64Array(128);

  // Connections and sessions
  connectionRequests = 0;
  /** ConnectRequests that asked for an old session. */
  revalidations = 0;
  /** Refused by a limit on connections or by the connection throttle. */
  connectionsRejected = 0;
  /** Sent away because nobody was served. */
  connectionsUnserved = 0;
  /** Ended by their clients without closeSession. */
  connectionsDropped = 0;
  sessionlessExpired = 0;
  /** Connections without TLS, by whether they come from this machine. */
  plainFromHere = 0;
  plainFromElsewhere = 0;
  /** The same to an admin port that takes both. */
  plainToAdmin = 0;
  /** Handshakes that came to nothing, and those for which there was no room. */
  handshakesFailed = 0;
  handshakesRefused = 0;
  sessionsExpired = 0;
  /** How many tokens the connection throttle lacked at each ConnectRequest. */
  readonly tokenDeficit = new Distribution();

  // Disk
  /** A group of transactions: how long the disk took to keep it, how many they were, how long the first had waited. */
  readonly fsync = new Distribution();
  readonly batchSize = new Distribution();
  /** Fsyncs that were worth a warning. */
  slowSyncs = 0;
  readonly logWait = new Distribution();
  readonly logWaitAndSync = new Distribution();
  readonly snapshots = new Distribution();
  /** What was asked for by the admin commands `snapshot` and `restore`. */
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
  readonly dbInit = new Distribution();
  readonly startupSnapLoad = new Distribution();
  readonly startupTxnsLoad = new Distribution();
  readonly startupTxns = new Distribution();

  // Tree
  /** From the time in a transaction's header, by the leader's clock, to its being applied here. */
  readonly propagation = new Distribution();
  digestMismatches = 0;
  digestComparisons = 0;
  /** How many watchers each change had, by what it was; a change that nobody watched does not count. */
  readonly watchersOfCreated = new Distribution();
  readonly watchersOfDeleted = new Distribution();
  readonly watchersOfChanged = new Distribution();
  readonly watchersOfChildren = new Distribution();
  /** Writes refused by a quota, by the first part of their paths. */
  readonly quotaExceeded = new Map<string, number>();
  /** Empty containers and nodes whose time to live was over. */
  containersDeleted = 0;

  // Ensemble
  /** Times this server has looked for a leader, how long that took, and for how long it served nobody. */
  lookingCount = 0;
  readonly electionTime = new Distribution();
  readonly unavailable = new Distribution();
  /** The part of `unavailable` that ended with this server as the leader. */
  readonly leaderUnavailable = new Distribution();
  /** As a leader: transactions proposed and committed, how learners were brought into step, sessions they asked about. */
  proposals = 0;
  commits = 0;
  snapshotsSent = 0;
  differencesSent = 0;
  readonly snapshotsUnderWay = new Distribution();
  readonly differencesUnderWay = new Distribution();
  revalidationsHeard = 0;
  /** From a proposal to its quorum, and to each server's acknowledgement by the server's number. */
  readonly quorumAck = new Distribution();
  readonly acks = new Map<string, Distribution>();
  /** As a learner. */
  proposalsReceived = 0;
  commitsReceived = 0;
  readonly followerSync = new Distribution();
  readonly observerSync = new Distribution();
  /** From the time in a transaction's header, by the leader's clock, to the arrival of its proposal, and of its commit. */
  readonly proposalLatency = new Distribution();
  readonly commitLatency = new Distribution();

  /** For how long this process stood still, whenever `watchForPauses` looked. */
  readonly pauses = new Distribution();

  /** Of reads and writes alike. */
  get latency(): Summary {
    return Summary.ofBoth(this.readLatency, this.updateLatency);
  }

  /** Everything is counted anew. */
  reset(): void {
    const { archivedMs, archiveAgeMs } = this;
    Object.assign(this, new ServerStats(), { archivedMs, archiveAgeMs });
    this.#operations.fill(0);
  }

  /** A request of this type was answered. */
  operation(type: number): void {
    const at = operationIndex(type);
    this.#operations[at] = (this.#operations[at] as number) + 1;
  }

  /** How many requests of these types were answered; of all types when none is given. */
  operations(...types: readonly number[]): number {
    if (types.length === 0) return this.#operations.reduce((sum, count) => sum + count, 0);
    return types.reduce((sum, type) => sum + (this.#operations[operationIndex(type)] as number), 0);
  }

  response(bytes: number): void {
    this.sent++;
    this.responseBytes += bytes;
    this.lastResponseBytes = bytes;
    if (this.minResponseBytes === -1 || bytes < this.minResponseBytes) this.minResponseBytes = bytes;
    if (bytes > this.maxResponseBytes) this.maxResponseBytes = bytes;
  }

  /** A change had so many watchers. */
  watched(type: EventType, watchers: number): void {
    if (type === EventType.NodeCreated) this.watchersOfCreated.add(watchers);
    else if (type === EventType.NodeDeleted) this.watchersOfDeleted.add(watchers);
    else if (type === EventType.NodeDataChanged) this.watchersOfChanged.add(watchers);
    else if (type === EventType.NodeChildrenChanged) this.watchersOfChildren.add(watchers);
  }

  /** A write was refused by the quota of the subtree at `path`. */
  quotaRefused(path: string): void {
    const namespace = namespaceKey(this.quotaExceeded, path);
    this.quotaExceeded.set(namespace, (this.quotaExceeded.get(namespace) ?? 0) + 1);
  }

  /** Server `id` has acknowledged a proposal after so long. */
  acked(id: number, tookMs: number): void {
    const key = String(id);
    let times = this.acks.get(key);
    if (times === undefined) {
      times = new Distribution();
      this.acks.set(key, times);
    }
    times.add(tookMs);
  }

  watchEvent(bytes: number): void {
    this.sent++;
    this.watchBytes += bytes;
  }
}
