import type { MessagePort } from "node:worker_threads";

/** A closed port. A message posted to it is destroyed immediately, together with the buffers that it transfers. */
let discardPort: MessagePort | null = null;

/**
 * Returns the memory of a large byte array to the operating system immediately. Otherwise that waits for a full garbage
 * collection, which may never run in an idle server.
 *
 * @param bytes an array that spans its entire buffer and is no longer used; its length becomes 0
 */
export function freeMemory(bytes: Uint8Array): void {
  const { buffer, length } = bytes;
  if (!(buffer instanceof ArrayBuffer) || buffer.byteLength !== length) return;
  discardPort ??= closedPort();
  discardPort.postMessage(null, [buffer]);
}

function closedPort(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  port1.close();
  port2.close();
  return port1;
}
