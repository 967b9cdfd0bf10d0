import type { Handshake } from "../handshake.ts";

/**
 * Returns a handshake for the accepted connections of a `ThreadedNetwork`. It runs the handshake that the entry module
 * of the I/O threads provides under `name`. Limits and timeouts stay in the main thread's `HandshakeStage`.
 */
export function threadHandshake(name: string): Handshake {
  return {
    accept(connection, onReady, slot) {
      if (connection.startHandshake === undefined) {
        return connection.destroy(new Error("this connection does not belong to an I/O thread"));
      }
      connection.onConnect = onReady;
      connection.startHandshake(name, slot);
    },
    dial: (connection) => connection.destroy(new Error("I/O threads do not open outgoing connections")),
  };
}
