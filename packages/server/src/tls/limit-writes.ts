import type { Writable } from "node:stream";

type Callback = (error?: Error | null) => void;

interface QueuedWrite {
  readonly chunk: Uint8Array | string;
  readonly encoding: BufferEncoding;
}

/**
 * Makes a TLS socket encrypt large output in parts, each after the previous one has been sent, and skip empty writes.
 *
 * - Node.js makes several copies of what it encrypts, and keeps a buffer of that size until the connection closes. A client could
 *   otherwise read one large reply on each connection, and so hold memory that is not charged to it.
 * - Node.js passes an empty write on without noting that it is in flight, and fails an assertion if input makes OpenSSL
 *   write an alert meanwhile. An HTTP response can end with such a write.
 *
 * @param partBytesFor is called once with the length of each write. It returns the most that is encrypted at once, which is also
 *   the most that is sent in one event-loop turn.
 */
export function limitWrites(secured: Writable, partBytesFor: (length: number) => number): void {
  const write = secured._write.bind(secured);
  const writev = secured._writev?.bind(secured);
  const writeParts = (parts: Iterator<Uint8Array, void>, callback: Callback): void => {
    const { done, value } = parts.next();
    if (done) return callback();
    write(value, "buffer" as BufferEncoding, (error) =>
      error || secured.destroyed ? callback(error) : writeParts(parts, callback),
    );
  };

  secured._write = (chunk, encoding, callback) => {
    const maxPartBytes = partBytesFor(chunk.length);
    if (chunk.length > 0 && chunk.length <= maxPartBytes) write(chunk, encoding, callback);
    else writeParts(partsOf([{ chunk, encoding }], maxPartBytes), callback);
  };
  if (writev === undefined) return;
  secured._writev = (writes, callback) => {
    const length = writes.reduce((sum, { chunk }) => sum + chunk.length, 0);
    const maxPartBytes = partBytesFor(length);
    if (length > 0 && length <= maxPartBytes) writev(writes, callback);
    else writeParts(partsOf(writes, maxPartBytes), callback);
  };
}

/** Splits large writes and merges small ones. Only a merged part is a copy. */
function* partsOf(writes: readonly QueuedWrite[], maxPartBytes: number): Generator<Uint8Array, void> {
  const pieces: Uint8Array[] = [];
  let freeBytes = maxPartBytes;
  const takePart = (): Uint8Array => {
    freeBytes = maxPartBytes;
    return pieces.length === 1 ? (pieces.pop() as Uint8Array) : Buffer.concat(pieces.splice(0));
  };
  for (const { chunk, encoding } of writes) {
    let rest = typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk;
    while (rest.length > 0) {
      const piece = rest.subarray(0, freeBytes);
      pieces.push(piece);
      rest = rest.subarray(piece.length);
      freeBytes -= piece.length;
      if (freeBytes === 0) yield takePart();
    }
  }
  if (pieces.length > 0) yield takePart();
}
