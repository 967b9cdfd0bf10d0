import type { Borrowed, BorrowedReader } from "./borrowed.ts";
import type { BorrowedBytes } from "./borrowed-bytes.ts";
import { ProtocolError } from "./protocol-error.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

/**
 * Writes and reads values of one type. `record({...})` builds a codec from fields in wire order. The TypeScript type is
 * derived from the codec, so the two cannot disagree.
 */
export interface Codec<T> {
  write(writer: Writer, value: T): void;
  read(reader: Reader): T;
}

/** The TypeScript type of a codec's values. */
export type Infer<C> = C extends Codec<infer T> ? T : never;

/** A codec that copies the bytes that it reads, so that they may be kept even if the input is borrowed. */
export interface CopyingCodec<T> extends Codec<T> {
  read: (reader: BorrowedReader) => T;
}

export const byte: Codec<number> = { write: (w, v) => w.byte(v), read: (r) => r.byte() };
export const bool: Codec<boolean> = { write: (w, v) => w.bool(v), read: (r) => r.bool() };
export const int: Codec<number> = { write: (w, v) => w.int(v), read: (r) => r.int() };
/** A 64-bit integer as a bigint, for session IDs and ephemeral owners. */
export const long: Codec<bigint> = { write: (w, v) => w.long(v), read: (r) => r.long() };
/** A 64-bit integer as a number, for zxids and times. Reading a value beyond 2^53 throws. */
export const number: Codec<number> = { write: (w, v) => w.number(v), read: (r) => r.number() };
export const buffer: CopyingCodec<Uint8Array | null> = { write: (w, v) => w.buffer(v), read: (r) => r.buffer() };
/** Like `buffer`, but reads a zero-copy view of the reader's memory. Copy the result before keeping it. */
export const bufferView: Codec<Uint8Array | null> = { write: (w, v) => w.buffer(v), read: (r) => r.bufferView() };
export const ustring: Codec<string> = { write: (w, v) => w.ustring(v), read: (r) => r.ustring() };
export const nullableUstring: Codec<string | null> = {
  write: (w, v) => w.ustring(v),
  read: (r) => r.nullableUstring(),
};

/** A length-prefixed list. A null list reads as empty, because most ZooKeeper requests do not distinguish the two. */
export function vector<T>(item: Codec<T>): Codec<T[]> {
  return vectorOf(item, (reader) => reader.count());
}

/** A length-prefixed list that must not be null. */
export function requiredVector<T>(item: Codec<T>): Codec<T[]> {
  return vectorOf(item, (reader) => {
    const count = reader.count();
    if (count === -1) throw new ProtocolError(`a null list where one is required, before offset ${reader.offset}`);
    return count;
  });
}

function vectorOf<T>(item: Codec<T>, countOf: (reader: Reader) => number): Codec<T[]> {
  return {
    write(writer, values) {
      writer.int(values.length);
      for (const value of values) item.write(writer, value);
    },
    read(reader) {
      const values: T[] = [];
      for (let left = countOf(reader); left > 0; left--) values.push(item.read(reader));
      return values;
    },
  };
}

// biome-ignore lint/suspicious/noExplicitAny: a field can have any type, and Infer recovers it.
type Fields = Record<string, Codec<any>>;

/** A record that was read from borrowed bytes. Its `buffer` fields are copies, and all other bytes are borrowed. */
type BorrowedRecord<F> = { [K in keyof F]: BorrowedField<F[K]> };
type BorrowedField<C> = C extends { readonly fields: infer F }
  ? BorrowedRecord<F>
  : C extends CopyingCodec<infer T>
    ? T
    : Borrowed<Infer<C>>;

export interface RecordCodec<F extends Fields> extends Codec<{ [K in keyof F]: Infer<F[K]> }> {
  readonly fields: F;
  write(writer: Writer, value: BorrowedRecord<F>): void;
  write(writer: Writer, value: { [K in keyof F]: Infer<F[K]> }): void;
  read(reader: Reader): { [K in keyof F]: Infer<F[K]> };
  read(reader: BorrowedReader): BorrowedRecord<F>;
  /** Repeats the first signature, because a call uses the first one that matches, and `Infer` uses the last. */
  read(reader: Reader): { [K in keyof F]: Infer<F[K]> };
}

export function record<F extends Fields>(fields: F): RecordCodec<F> {
  const names = Object.keys(fields);
  const codecs = Object.values(fields);
  return {
    fields,
    write(writer: Writer, value: Record<string, unknown>) {
      for (let i = 0; i < names.length; i++) {
        (codecs[i] as Codec<unknown>).write(writer, value[names[i] as string]);
      }
    },
    read(reader: Reader) {
      const value: Record<string, unknown> = {};
      for (let i = 0; i < names.length; i++) value[names[i] as string] = (codecs[i] as Codec<unknown>).read(reader);
      return value as { [K in keyof F]: Infer<F[K]> };
    },
  } as RecordCodec<F>; // One function serves all overloads, which differ only in their types.
}

/**
 * A record with a hand-written codec, for records on hot paths. `fields` still defines the format, and a test in the
 * record's module compares the hand-written codec with `bySchema`.
 */
export function handWritten<F extends Fields>(
  fields: F,
  codec: Codec<{ [K in keyof F]: Infer<F[K]> }>,
): RecordCodec<F> & { readonly bySchema: RecordCodec<F> } {
  // See the cast in `record`.
  const { write, read } = codec as RecordCodec<F>;
  return { fields, write, read, bySchema: record(fields) };
}

export function encode<T>(codec: Codec<T>, value: T): Uint8Array {
  const writer = new Writer();
  codec.write(writer, value);
  return writer.copy();
}

/** Decodes one value that fills `bytes`. Trailing bytes are an error. */
export function decode<T>(codec: Codec<T>, bytes: Uint8Array): T;
export function decode<T>(codec: Codec<T>, bytes: BorrowedBytes): Borrowed<T>;
export function decode<T>(codec: Codec<T>, bytes: BorrowedBytes): unknown {
  // The overloads give the result the ownership of the input.
  const reader = new Reader(bytes as Uint8Array);
  const value = codec.read(reader);
  if (reader.remaining !== 0) throw new ProtocolError(`${reader.remaining} bytes left over after a complete record`);
  return value;
}
