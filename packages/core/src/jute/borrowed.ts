/**
 * Types for bytes that are valid only during the current call, because their owner then reuses the memory. They are
 * narrower views of the ordinary classes, so they cost nothing at run time.
 *
 * To keep the bytes, copy them with `copyOf`, `copyOfPacket` or the reader's `buffer()`. TypeScript has no lifetimes,
 * so the types do not prevent these mistakes:
 *
 * - Keeping bytes under a borrowed type: in a closure, across an `await`, or in a generic container. `WriteRequest`
 *   and `WriteOp` are borrowed types too.
 * - Use after a call that frees the buffer. Closing a connection frees its frame, even in the call that borrowed it.
 * - Omitting `keep` on a frame buffer or byte queue before `onData` returns.
 * - Declaring `Uint8Array` in a method that implements an interface with a borrowed parameter. TypeScript compares
 *   the parameters of methods in both directions.
 * - Keeping bytes in code that does not use the types, such as the handshakes between servers and an incoming
 *   snapshot. `Connection.onData` passes a `Uint8Array`, so with `zeroCopyReads` its handler should declare
 *   `BorrowedBytes`.
 *
 * @see docs/internals/memory.md
 */
import type { BorrowedBytes } from "./borrowed-bytes.ts";
import type { FrameBuffer } from "./frame-buffer.ts";
import { Reader } from "./reader.ts";
import type { Writer } from "./writer.ts";

/** A decoded value whose bytes, at any depth, are borrowed. */
export type Borrowed<T> = T extends Uint8Array
  ? BorrowedBytes
  : T extends object
    ? { [K in keyof T]: Borrowed<T[K]> }
    : T;

/** A {@link Reader} over borrowed bytes. Its views are borrowed too. Numbers, strings and `buffer()` are copies. */
export interface BorrowedReader extends Omit<Reader, "bytes" | "view" | "reset" | "resetTo" | "bufferView"> {
  readonly bytes: BorrowedBytes;
  readonly view: Pick<DataView, Extract<keyof DataView, `get${string}`>>;
  reset(bytes: BorrowedBytes, start: number, end: number): void;
  resetTo(bytes: BorrowedBytes): void;
  bufferView(): BorrowedBytes | null;
}

/** The class `Reader` itself. The cast is safe because every view that the reader returns is typed as borrowed. */
export const BorrowedReader = Reader as unknown as new (
  bytes: BorrowedBytes,
  start?: number,
  end?: number,
) => BorrowedReader;

/** A {@link FrameBuffer} that receives borrowed chunks or has a pool, so that its frames are borrowed. */
export interface BorrowedFrames extends Omit<FrameBuffer, "bytes" | "append" | "take"> {
  readonly bytes: BorrowedBytes;
  append(chunk: BorrowedBytes): void;
  take(size: number): BorrowedBytes | undefined;
}

/** A {@link Writer} that accepts borrowed bytes. Every writer is one, because these methods copy their argument. */
export interface CopyingWriter extends Writer {
  raw(bytes: BorrowedBytes): void;
  buffer(value: BorrowedBytes | null): void;
}
