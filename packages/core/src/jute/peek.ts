import type { BorrowedReader } from "./borrowed.ts";
import { ProtocolError } from "./protocol-error.ts";

/**
 * Decodes a record of the given type without consuming it. Returns undefined if the record is malformed.
 * @param read receives the type as an argument, so that the caller needs no closure
 */
export function peek<T>(
  type: number,
  reader: BorrowedReader,
  read: (type: number, reader: BorrowedReader) => T,
): T | undefined {
  const { offset } = reader;
  try {
    return read(type, reader);
  } catch (error) {
    if (error instanceof ProtocolError) return undefined;
    throw error;
  } finally {
    reader.offset = offset;
  }
}
