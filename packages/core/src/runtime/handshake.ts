/**
 * The exchange that precedes the application protocol on a new connection: none, TLS or authentication. Both accepted
 * and outgoing connections pass through it:
 *
 *   Network ─► Connection ─► HandshakeStage (runs one Handshake) ─► protocol
 */
import type { Connection } from "./network.ts";

/**
 * A way to set up a connection. It calls `onReady`, possibly synchronously, when the protocol can start. `onReady` must
 * install the connection's callbacks or close it. A handshake that has read beyond its end calls {@link handOver}.
 *
 * On failure, the handshake destroys the connection with an error.
 */
export interface Handshake {
  /**
   * Runs the handshake on an accepted connection.
   *
   * @param slot given if the limit on handshakes is reached. Until it resolves, the handshake must spend no significant
   *   time or memory, but must keep reading: unread input takes memory in the kernel, and hides that the peer has given up.
   */
  accept(connection: Connection, onReady: () => void, slot?: Promise<void>): void;
  /**
   * Runs the handshake on an outgoing connection.
   *
   * @param host the name or address that was connected to, which the peer's identity may have to match
   */
  dial(connection: Connection, host: string, onReady: () => void): void;
}

/** What a handshake has received beyond its own end. */
export interface Leftover {
  readonly bytes: Uint8Array;
  /** Whether the peer has ended the stream after these bytes. Default false. */
  readonly hasEnded?: boolean;
}

/**
 * Passes a connection to its next owner: calls `onReady`, and then delivers the leftover to the callbacks that it has
 * installed. If `onReady` closes the connection, nothing is delivered.
 */
export function handOver(connection: Connection, onReady: () => void, { bytes, hasEnded = false }: Leftover): void {
  connection.onData = () => {};
  onReady();
  if (bytes.length > 0 && !connection.isClosed) connection.onData(bytes);
  if (hasEnded && !connection.isClosed) connection.onEnd();
}

/** No handshake: the protocol starts immediately. */
export const plainHandshake: Handshake = {
  accept: (_connection, onReady) => onReady(),
  dial: (_connection, _host, onReady) => onReady(),
};

/** The handshake for each kind of port that a server has. */
export interface Handshakes {
  readonly clients: Handshake;
  /** The handshake on secureClientPort. */
  readonly secureClients: Handshake;
  /** The handshake on the quorum and election ports, for both accepted and outgoing connections. */
  readonly peers: Handshake;
  /** For each use of a TLS certificate, such as "quorum_client", whether the certificate lacks the usage that it needs. */
  missingUsages?(): ReadonlyMap<string, boolean>;
  /** Releases the handshakes' resources when the server stops. */
  close(): void;
}

export const plainHandshakes: Handshakes = {
  clients: plainHandshake,
  secureClients: plainHandshake,
  peers: plainHandshake,
  close: () => {},
};
