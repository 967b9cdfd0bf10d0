/**
 * Thrown for malformed input, such as a length beyond the end of the data or a frame over the size limit. It affects
 * only one connection or file, which the caller should close.
 */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}
