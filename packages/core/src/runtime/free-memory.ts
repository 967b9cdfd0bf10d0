/**
 * Gives the memory of large byte arrays back to the system at once. The garbage collector does so when it next looks at
 * everything, which it does while much is allocated: in a server that has become quiet, perhaps never.
 *
 * A message takes the memory it transfers with it, and one that nobody can receive is deleted on the spot.
 */
import type { MessagePort } from "node:worker_threads";

let nowhere: MessagePort | null = null;

/** @param bytes an array with a buffer of its own, to which nobody looks any more: its length is 0 from now on */
export function freeMemory(bytes: Uint8Array): void {
  const { buffer, length } = bytes;
  if (!(buffer instanceof ArrayBuffer) || buffer.byteLength !== length) return;
  nowhere ??= closedPort();
  nowhere.postMessage(null, [buffer]);
}

function closedPort(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  port1.close();
  port2.close();
  return port1;
}
