import { type Connection, continueHandshakeAfter } from "@vivarium/core/runtime";

/** The most that a connection may send while it waits. A ClientHello with a post-quantum key has a quarter of this. */
const MAX_HELD_BYTES = 8 << 10;
const TOO_LARGE = `the handshake limit is reached, and it sent more than ${MAX_HELD_BYTES} bytes while it waited: raise netty.server.outstandingHandshake.limit`;

/**
 * Keeps the ClientHello of a connection from OpenSSL until the connection has a handshake slot. The socket is still read,
 * because the kernel would otherwise keep about 128 KiB for it, and a client that gives up would go unnoticed.
 *
 * @param start starts TLS with the bytes that have arrived
 * @returns the function to call with the first chunk of the ClientHello, which is borrowed
 */
export function holdHello(
  connection: Connection,
  slot: Promise<void>,
  start: (received: Uint8Array) => void,
): (chunk: Uint8Array) => void {
  let hasSlot = false;
  let held = new Uint8Array(0);
  const hold = (chunk: Uint8Array): void => {
    if (held.length + chunk.length > MAX_HELD_BYTES) return connection.destroy(new Error(TOO_LARGE));
    const earlier = held;
    held = new Uint8Array(earlier.length + chunk.length);
    held.set(earlier);
    held.set(chunk, earlier.length);
  };
  continueHandshakeAfter(connection, slot, () => {
    hasSlot = true;
    if (held.length > 0) start(held);
    held = new Uint8Array(0);
  });
  return (chunk) => {
    if (hasSlot) return start(chunk);
    connection.onHandshakeState?.("queued");
    connection.onData = hold;
    connection.onEnd = () => connection.destroy();
    hold(chunk);
  };
}
