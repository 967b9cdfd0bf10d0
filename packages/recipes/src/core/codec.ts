/** Helpers for encoding values as node data. */
import { CodecError, type Data, type DataCodec } from "@vivarium/client";
import { bindToCaller, copyData, errorMessage } from "@vivarium/client/internal";

/**
 * Encodes a value for the node at `path`. The result is a copy, because a codec may return the caller's buffer.
 * @throws CodecError that names the path and wraps the codec's error
 */
export function encodeFor<T>(path: string, codec: Pick<DataCodec<T>, "encode">, value: T): Data {
  try {
    return copyData(codec.encode(value));
  } catch (cause) {
    throw new CodecError(path, errorMessage(cause), { cause });
  }
}

/** Converts node data to bytes. Null and undefined become an empty buffer. */
export function bytesOf(data: Data | undefined): Buffer {
  return Buffer.from((data ?? "") as string);
}

/** Returns a codec that decodes in the current async context, for a recipe that reads in the background. */
export function withBoundDecode<T>(codec: DataCodec<T>): DataCodec<T> {
  return { encode: (value) => codec.encode(value), decode: bindToCaller(codec.decode.bind(codec)) };
}
