/**
 * What is said on a new connection before its protocol may speak: nothing, TLS, or who the other end is. Whoever accepts
 * or dials a connection hands it over here first:
 *
 *   Network ─► Connection ─► HandshakeStage ─ one Handshake ─► protocol
 */
import type { Connection } from "./network.ts";

/**
 * One way to begin a connection. It calls `onReady` once the protocol may speak, which may be at once; within that call
 * the connection's callbacks are set anew, and what of the protocol has already arrived goes to `onData` right after it.
 * When it fails it destroys the connection with an error that says why. `onClose` is never its own.
 */
export interface Handshake {
  accept(connection: Connection, onReady: () => void): void;
  /** @param host the name or address that was dialled, which the other end may have to prove */
  dial(connection: Connection, host: string, onReady: () => void): void;
}

/** The protocol speaks at once. */
export const plainHandshake: Handshake = {
  accept: (_connection, onReady) => onReady(),
  dial: (_connection, _host, onReady) => onReady(),
};

/** One for each kind of port that a server has. */
export interface Handshakes {
  readonly clients: Handshake;
  /** On secureClientPort. */
  readonly secureClients: Handshake;
  /** On the quorum and election ports, accepted and dialled. */
  readonly peers: Handshake;
  /** The server is over: nothing that they need is looked after any more. */
  close(): void;
}

export const plainHandshakes: Handshakes = {
  clients: plainHandshake,
  secureClients: plainHandshake,
  peers: plainHandshake,
  close: () => {},
};
