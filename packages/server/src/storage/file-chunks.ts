import { internalSizes } from "@vivarium/core/base";
import type { DiskFile } from "@vivarium/core/runtime";

/** The file operations that a sequential read needs. */
export type ReadableFile = Pick<DiskFile, "read" | "size">;

/**
 * Reads a file sequentially with one chunk of read-ahead, so that disk I/O overlaps with the caller's processing. Each
 * chunk is valid only until the next is requested.
 */
export async function* fileChunks(file: ReadableFile, from = 0): AsyncGenerator<Uint8Array, void, void> {
  const sizeBytes = Math.min(internalSizes.fileChunkBytes, await file.size());
  let chunk = new Uint8Array(sizeBytes);
  let other = new Uint8Array(sizeBytes);
  let position = from;
  const read = (into: Uint8Array): Promise<number> => {
    const reading = file.read(into, position);
    // Prevent an unhandled rejection if the read fails before it is awaited.
    reading.catch(() => {});
    return reading;
  };
  let reading = read(chunk);
  try {
    for (let count = await reading; count > 0; count = await reading) {
      position += count;
      reading = read(other);
      yield chunk.subarray(0, count);
      [chunk, other] = [other, chunk];
    }
  } finally {
    // A caller that stops early closes the file, which must not happen while a read is in flight.
    await reading.catch(() => {});
  }
}
