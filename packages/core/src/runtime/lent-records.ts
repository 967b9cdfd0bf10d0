/**
 * Lets TLS decrypt into the same memory again and again. Otherwise it allocates for each record, which with large values costs
 * more than decrypting them.
 *
 * That is Node's `onread`, which it takes only for TLS that dials by itself. So what that option would have set is set here,
 * afterwards; with a Node.js that keeps it elsewhere, the socket is read as usual.
 */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

/** The most that a record holds (RFC 8446, section 5.1). */
const RECORD_BYTES = 16 << 10;

/** @param onData gets what "data" would have brought, good until it returns; "data" still brings what came in a pause */
export function lendRecords(socket: Socket, onData: (bytes: Uint8Array) => void): void {
  const { _handle: handle } = socket as Socket & { _handle?: { useUserBuffer?(memory: Uint8Array): void } | null };
  const symbols = Object.getOwnPropertySymbols(socket);
  const [buffer, callback] = ["kBuffer", "kBufferCb"].map((name) => symbols.find((key) => key.description === name));
  if (handle?.useUserBuffer === undefined || buffer === undefined || callback === undefined) return;
  // Its own: nothing promises that TLS decrypts for no other socket while this one's owner is at work.
  const memory = new Uint8Array(RECORD_BYTES);
  const decrypted = (size: number): boolean => {
    // TLS hands over all that it has read, pause or not. That waits in the stream, and nothing overtakes it.
    if (socket.isPaused() || socket.readableLength > 0) return socket.push(memory.slice(0, size));
    onData(size === RECORD_BYTES ? memory : memory.subarray(0, size));
    return true;
  };
  // With `onread`, a socket's own three would read on however much waits: there would be no back-pressure.
  const { pause, resume, read } = Duplex.prototype;
  Object.assign(socket, { [buffer]: memory, [callback]: decrypted, pause, resume, read });
  handle.useUserBuffer(memory);
}
