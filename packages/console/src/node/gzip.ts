/** Gzip support for import files and for znode data compressed by Curator or the Vivarium client. */

/** The maximum decompressed size. It guards against decompression bombs: 1 MB of gzip can expand to 1 GB. */
const MAX_UNPACKED_BYTES = 32 << 20;

const streamOf = (bytes: Uint8Array) => new Blob([bytes as BlobPart]).stream();
const bytesIn = async (stream: ReadableStream) => new Uint8Array(await new Response(stream).arrayBuffer());

export const isGzip = (bytes: Uint8Array): boolean => bytes[0] === 0x1f && bytes[1] === 0x8b;

export const gzip = (bytes: Uint8Array): Promise<Uint8Array> =>
  bytesIn(streamOf(bytes).pipeThrough(new CompressionStream("gzip")));

/** Decompresses gzip data. Returns undefined if the bytes are not valid gzip or expand beyond `maxBytes`. */
export async function tryGunzip(
  bytes: Uint8Array | null,
  maxBytes = MAX_UNPACKED_BYTES,
): Promise<Uint8Array | undefined> {
  if (bytes === null || !isGzip(bytes)) return undefined;
  let sizeBytes = 0;
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      sizeBytes += chunk.length;
      if (sizeBytes > maxBytes) controller.error();
      else controller.enqueue(chunk);
    },
  });
  return bytesIn(streamOf(bytes).pipeThrough(new DecompressionStream("gzip")).pipeThrough(limit)).catch(
    () => undefined,
  );
}
