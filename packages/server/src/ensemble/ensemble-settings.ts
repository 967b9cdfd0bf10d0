import type { ServerConfig } from "../config/index.ts";
import { heartbeatMsFor } from "./failover/silence.ts";

/**
 * The lowest limit on the size of a packet from another server. A closeSession transaction lists all ephemeral nodes of
 * the session, so it can be far larger than any request (jute.maxbuffer). A learner that rejected such a packet could
 * never follow the leader.
 */
const MAX_PACKET_BYTES = 64 << 20;
const PACKET_HEADER_BYTES = 4096;

/**
 * While a connection to another server's host name gets no response, the name is resolved again and another attempt is
 * started at this interval. It is the delay that RFC 8305 recommends between attempts.
 */
export const CONNECT_ATTEMPT_INTERVAL_MS = 250;

/** The values that a member derives from its configuration for the state machines and transports. */
export interface EnsembleSettings {
  /** The initLimit and syncLimit settings, in ticks. */
  readonly initLimit: number;
  readonly syncLimit: number;
  /** The port on which followers serve observers. If undefined, the leader serves them on its quorum port. */
  readonly observerMasterPort: number | undefined;
  readonly maxNotificationIntervalMs: number;
  /** The largest packet accepted from another server. */
  readonly maxPacketBytes: number;
  /** The time between two heartbeats of `fastFailover`; null without that setting. */
  readonly heartbeatMs: number | null;
  readonly timeouts: {
    readonly initTimeoutMs: number;
    readonly syncTimeoutMs: number;
    /** The time that a learner has to connect to the leader's quorum port. */
    readonly dialTimeoutMs: number;
  };
}

/**
 * Nothing announces the end of a network partition, so a LOOKING server finds its peers only when it resends its vote.
 * Unless the operator has set the interval, it does so at least every syncLimit ticks.
 */
function maxNotificationIntervalMs(config: ServerConfig): number {
  const { minNotificationIntervalMs: minMs, maxNotificationIntervalMs: maxMs, syncLimit = 0, tickTimeMs } = config;
  if (config.given.has("fastleader.maxNotificationInterval")) return maxMs;
  return Math.min(maxMs, Math.max(minMs, syncLimit * tickTimeMs));
}

/**
 * Derives the ensemble settings from the server configuration.
 *
 * @param config must have `isDistributed` set, which guarantees that initLimit and syncLimit are defined
 */
export function ensembleSettings(config: ServerConfig): EnsembleSettings {
  const { initLimit = 0, syncLimit = 0, tickTimeMs } = config;
  return {
    initLimit,
    syncLimit,
    observerMasterPort: (config.observerMasterPort ?? 0) > 0 ? config.observerMasterPort : undefined,
    maxNotificationIntervalMs: maxNotificationIntervalMs(config),
    maxPacketBytes: Math.max(MAX_PACKET_BYTES, 2 * config.maxBufferBytes + PACKET_HEADER_BYTES),
    heartbeatMs: config.fastFailover ? heartbeatMsFor(syncLimit * tickTimeMs) : null,
    timeouts: {
      initTimeoutMs: initLimit * tickTimeMs,
      syncTimeoutMs: syncLimit * tickTimeMs,
      dialTimeoutMs: (config.connectToLearnerMasterLimit || initLimit) * tickTimeMs,
    },
  };
}
