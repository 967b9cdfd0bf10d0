import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import {
  DEFAULT_HANDSHAKE_LIMITS,
  type Handshake,
  HandshakeStage,
  handOver,
  maxOpenFiles,
} from "@vivarium/core/runtime";

/**
 * Connections that have not sent protocol data yet may use this fraction of all file descriptors, but at least
 * `MIN_PENDING_CONNECTIONS`.
 */
const FILE_DESCRIPTOR_SHARE = 1 / 16;
const MIN_PENDING_CONNECTIONS = 16;

export interface PeerHandshakeStageOptions {
  readonly handshake: Handshake;
  readonly clock: Clock;
  readonly log: LogThrottle;
  /**
   * The time allowed from accepting a connection to its first protocol bytes, in milliseconds. 0 selects the default.
   */
  readonly timeoutMs?: number;
}

/**
 * Limits the number and lifetime of connections to the election and quorum ports that have not sent protocol data yet.
 * Otherwise idle, unauthenticated connections could exhaust the file descriptors needed for files, clients and other
 * servers.
 *
 * @see HandshakeStage
 */
export function peerHandshakeStage(options: PeerHandshakeStageOptions): HandshakeStage {
  const handshakeTimeoutMs = options.timeoutMs || DEFAULT_HANDSHAKE_LIMITS.handshakeTimeoutMs;
  // A pending connection can be evicted at any age. Real peers are few and send immediately, and a grace period would
  // let an attacker lock them out by reconnecting after each eviction.
  const fairHandshakeMs = 0;
  const limits = {
    ...DEFAULT_HANDSHAKE_LIMITS,
    handshakeTimeoutMs,
    fairHandshakeMs,
    maxHandshakes: maxPendingConnections(),
  };
  return new HandshakeStage({ ...options, handshake: awaitFirstBytes(options.handshake), limits });
}

function maxPendingConnections(): number {
  const { maxHandshakes } = DEFAULT_HANDSHAKE_LIMITS;
  const files = maxOpenFiles();
  return files === -1
    ? maxHandshakes
    : Math.min(maxHandshakes, Math.max(MIN_PENDING_CONNECTIONS, files * FILE_DESCRIPTOR_SHARE));
}

const TLS_REFUSED =
  "the peer uses TLS, but this server does not: set portUnification=true on all servers first, then sslQuorum=true";

/**
 * Detects a TLS handshake. No greeting or packet starts with these bytes: as a greeting, they would mean a 17-digit
 * server ID.
 */
function isTls(chunk: Uint8Array): boolean {
  return chunk[0] === 0x16 && chunk[1] === 0x03;
}

/** Extends a handshake so that an accepted connection is ready only when its first protocol bytes arrive. */
export function awaitFirstBytes(handshake: Handshake): Handshake {
  return {
    accept: (connection, onReady) =>
      handshake.accept(connection, () => {
        connection.onData = (chunk) => {
          if (isTls(chunk)) return connection.destroy(new Error(TLS_REFUSED));
          handOver(connection, onReady, { bytes: chunk });
        };
      }),
    dial: (connection, host, onReady) => handshake.dial(connection, host, onReady),
  };
}
