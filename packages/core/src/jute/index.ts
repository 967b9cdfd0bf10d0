/** Jute, ZooKeeper's serialization format: reader, writer, codecs and framing. No I/O. */

export {
  type Borrowed,
  type BorrowedFrames,
  BorrowedReader,
  type CopyingWriter,
} from "./borrowed.ts";
export type { BorrowedBytes } from "./borrowed-bytes.ts";
export { BufferPool, pooledSize } from "./buffer-pool.ts";
export {
  bool,
  buffer,
  bufferView,
  byte,
  type Codec,
  type CopyingCodec,
  decode,
  encode,
  handWritten,
  type Infer,
  int,
  long,
  nullableUstring,
  number,
  type RecordCodec,
  record,
  requiredVector,
  ustring,
  vector,
} from "./codec.ts";
export { copyBytes, copyOf } from "./copy.ts";
export { FrameBuffer } from "./frame-buffer.ts";
export { peek } from "./peek.ts";
export { ProtocolError } from "./protocol-error.ts";
export { Reader } from "./reader.ts";
export { asciiWrite, utf8Length, utf8Read, utf8Write } from "./utf8.ts";
export { Writer } from "./writer.ts";
