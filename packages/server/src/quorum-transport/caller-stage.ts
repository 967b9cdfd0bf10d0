/**
 * Who connects to a port between servers speaks first, and until then may be anybody. Such callers are few at a time and
 * not for long, whatever else comes before the protocol: otherwise strangers who say nothing would hold the file
 * descriptors that this server's files, its clients and the other servers need. @see HandshakeStage
 */

import type { Clock, LogThrottle } from "@vivarium/core/runtime";
import { DEFAULT_HANDSHAKE_LIMITS, type Handshake, HandshakeStage, maxOpenFiles } from "@vivarium/core/runtime";

/** Callers that have said nothing may hold this part of all descriptors, and in any case so many. */
const SHARE_OF_FILES = 1 / 16;
const MIN_CALLERS = 16;

export interface CallerStageOptions {
  readonly handshake: Handshake;
  readonly clock: Clock;
  readonly log: LogThrottle;
  /** From the connection to the protocol's first word, in milliseconds; 0: the default. */
  readonly timeoutMs?: number;
}

export function callerStage(options: CallerStageOptions): HandshakeStage {
  const handshakeTimeoutMs = options.timeoutMs || DEFAULT_HANDSHAKE_LIMITS.handshakeTimeoutMs;
  // The other servers are few and speak at once; strangers who come back as soon as they are sent away must not keep them out.
  const fairHandshakeMs = 0;
  const limits = {
    ...DEFAULT_HANDSHAKE_LIMITS,
    handshakeTimeoutMs,
    fairHandshakeMs,
    maxHandshakes: maxSilentCallers(),
  };
  return new HandshakeStage({ ...options, handshake: callerSpeaksFirst(options.handshake), limits });
}

function maxSilentCallers(): number {
  const { maxHandshakes } = DEFAULT_HANDSHAKE_LIMITS;
  const files = maxOpenFiles();
  return files === -1 ? maxHandshakes : Math.min(maxHandshakes, Math.max(MIN_CALLERS, files * SHARE_OF_FILES));
}

const TLS_REFUSED =
  "it speaks TLS, and this server does not: set portUnification=true on all servers first, then sslQuorum=true";

/** No greeting and no packet begins like this; read as one, it would be that of a server with an id of seventeen digits. */
function isTls(chunk: Uint8Array): boolean {
  return chunk[0] === 0x16 && chunk[1] === 0x03;
}

/** The protocol begins with the first bytes that come over it. */
export function callerSpeaksFirst(handshake: Handshake): Handshake {
  return {
    accept: (connection, onReady) =>
      handshake.accept(connection, () => {
        connection.onData = (chunk) => {
          connection.onData = () => {};
          if (isTls(chunk)) return connection.destroy(new Error(TLS_REFUSED));
          onReady();
          connection.onData(chunk);
        };
      }),
    dial: (connection, host, onReady) => handshake.dial(connection, host, onReady),
  };
}
