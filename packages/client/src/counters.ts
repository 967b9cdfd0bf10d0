/** Running totals for one client. Reading them is cheap. */
export interface Counters {
  /** Requests submitted, including pending ones. */
  requests: number;
  /** Successful responses. */
  succeeded: number;
  /** Error responses. */
  refused: number;
  /** Reads that were resent after a connection loss. */
  resent: number;
  /** Writes that were in flight at a connection loss, and that a server then reported as applied or not applied. */
  resolvedWrites: number;
  /** The resolved writes that had not been applied and were sent again. */
  resentWrites: number;
  /** Writes that failed with `ConnectionLossError` and an unknown outcome. */
  unresolvedWrites: number;
  /** Bytes written to servers. */
  sentBytes: number;
  /** Bytes received from servers. */
  receivedBytes: number;
  /** Writes to the socket. */
  flushes: number;
  /** Watch notifications received. */
  watchEvents: number;
  /** Pings (heartbeats) sent. */
  pings: number;
  /** Round-trip time of the last ping in milliseconds, or 0 before the first ping response. */
  lastPingMs: number;
  /** Connection attempts, including failed ones. */
  connectAttempts: number;
  /** Successful connections, whether they created or resumed a session. */
  connects: number;
}

export function createCounters(): Counters {
  return {
    requests: 0,
    succeeded: 0,
    refused: 0,
    resent: 0,
    resolvedWrites: 0,
    resentWrites: 0,
    unresolvedWrites: 0,
    sentBytes: 0,
    receivedBytes: 0,
    flushes: 0,
    watchEvents: 0,
    pings: 0,
    lastPingMs: 0,
    connectAttempts: 0,
    connects: 0,
  };
}
