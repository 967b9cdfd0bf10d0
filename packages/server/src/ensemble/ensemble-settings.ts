/** How a member takes part in its ensemble, from its configuration, in the form in which its machines need it. */
import type { ServerConfig } from "../config/index.ts";
import type { Rules } from "../zab/index.ts";

/**
 * One session's end lists all its ephemerals, and so can be far larger than any request (jute.maxbuffer). It must reach
 * everyone, or nobody can follow.
 */
const MAX_PACKET_BYTES = 64 << 20;
const PACKET_HEADER_BYTES = 4096;

export interface EnsembleSettings {
  /** All of them, but for tests that show what each one prevents. */
  readonly rules: Rules;
  /** In ticks. */
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly leaderServes: boolean;
  /** Listens for other servers on every address of the machine. */
  readonly listenOnAllAddresses: boolean;
  /** Followers serve observers there; undefined: the leader does, on its quorum port. */
  readonly observerMasterPort: number | undefined;
  /** An observer waits up to so long, by chance, before it connects again, and before it takes part in an election. */
  readonly observerReconnectDelayMs: number;
  readonly observerElectionDelayMs: number;
  readonly keepAlive: boolean;
  /** In an election, a server with several addresses that is silent for longer is dialled at all of them; Infinity: never. */
  readonly redialAfterMs: number;
  /** Tries to listen for elections; 0 for no end. */
  readonly bindAttempts: number;
  readonly minNotificationIntervalMs: number;
  readonly maxNotificationIntervalMs: number;
  /** A learner is served from the log while that is smaller than this part of the tree. */
  readonly snapshotSizeFactor: number;
  /** So many learners at a time may be sent a snapshot or a difference; observers beyond that come again. */
  readonly concurrentSyncs: { readonly snap: number; readonly diff: number };
  /** The largest packet accepted from another server. */
  readonly maxPacketBytes: number;
  readonly timeouts: {
    readonly initTimeoutMs: number;
    readonly syncTimeoutMs: number;
    readonly cnxTimeoutMs: number;
    /** For a learner to reach its leader's port. */
    readonly dialTimeoutMs: number;
    /** Between connection attempts while that port does not answer at all. */
    readonly redialMs: number;
  };
}

/** @param config one that says `isDistributed`, and so has initLimit and syncLimit */
export function ensembleSettings(config: ServerConfig, rules: Rules): EnsembleSettings {
  const { initLimit = 0, syncLimit = 0, tickTimeMs } = config;
  return {
    rules,
    initLimit,
    syncLimit,
    leaderServes: config.leaderServes,
    listenOnAllAddresses: config.quorumListenOnAllIps,
    observerMasterPort: (config.observerMasterPort ?? 0) > 0 ? config.observerMasterPort : undefined,
    observerReconnectDelayMs: config.observerReconnectDelayMs,
    observerElectionDelayMs: config.observerElectionDelayMs,
    keepAlive: config.peerTcpKeepAlive,
    redialAfterMs: config.reachabilityCheckEnabled ? config.reachabilityCheckTimeoutMs : Number.POSITIVE_INFINITY,
    bindAttempts: config.electionPortBindRetry,
    minNotificationIntervalMs: config.minNotificationIntervalMs,
    maxNotificationIntervalMs: config.maxNotificationIntervalMs,
    snapshotSizeFactor: config.snapshotSizeFactor,
    concurrentSyncs: { snap: config.maxConcurrentSnapSyncs, diff: config.maxConcurrentDiffSyncs },
    maxPacketBytes: Math.max(MAX_PACKET_BYTES, 2 * config.maxBufferBytes + PACKET_HEADER_BYTES),
    timeouts: {
      initTimeoutMs: initLimit * tickTimeMs,
      syncTimeoutMs: syncLimit * tickTimeMs,
      cnxTimeoutMs: config.cnxTimeoutMs,
      dialTimeoutMs: (config.connectToLearnerMasterLimit || initLimit) * tickTimeMs,
      redialMs: tickTimeMs,
    },
  };
}
