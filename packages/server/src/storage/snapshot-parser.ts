import { ProtocolError, Reader } from "@vivarium/core/jute";
import { DIGEST_VERSION, type SnapshotSink, type Zxid } from "@vivarium/core/protocol";
import { ADLER32_START, adler32OfView } from "./adler32.ts";
import { SnapshotContentParser } from "./snapshot-content-parser.ts";
import {
  DIGEST_SECTION_BYTES,
  END_MARK,
  SEAL_BYTES,
  SNAPSHOT_MAGIC,
  SnapshotHeader,
  ZXID_SECTION_BYTES,
} from "./snapshot-format.ts";

const HEADER_BYTES = 16;
const TRAILERS_MAX_BYTES = 4096;
/** The number of bytes first copied from a chunk to complete a record that began in the previous chunk. */
const JOINED_BYTES = 16 * 1024;

/**
 * Parses a snapshot file chunk by chunk and passes its content to a sink. A record that spans chunks is buffered until
 * it is complete. Every seal (checksum) is verified against all preceding bytes. If the parser throws, the caller must
 * discard the sink.
 */
export class SnapshotParser {
  readonly #sink: SnapshotSink;
  readonly #content: SnapshotContentParser;
  readonly #reader = new Reader(new Uint8Array(0));
  /** The latest buffer of {@link #join}. The parser may write to no other. */
  #joined: Uint8Array | undefined;
  #stage: "header" | "content" | "trailers" = "header";
  #adler = ADLER32_START;
  /** The last processed zxid at the time the snapshot was finished; null if the file does not record it. */
  lastProcessedZxid: Zxid | null = null;

  constructor(sink: SnapshotSink) {
    this.#sink = sink;
    this.#content = new SnapshotContentParser(sink);
  }

  get nodeCount(): number {
    return this.#content.nodeCount;
  }

  /** @throws ProtocolError */
  push(chunk: Uint8Array): void {
    const reader = this.#reader;
    let at = 0;
    // Complete a record that spans chunks, copying as little of the new chunk as possible.
    for (let joinBytes = JOINED_BYTES; reader.remaining > 0 && at < chunk.length; joinBytes *= 2) {
      const pendingBytes = reader.remaining;
      const part = chunk.subarray(at, at + joinBytes);
      this.#join(part);
      this.#read();
      if (reader.offset >= pendingBytes) {
        at += reader.offset - pendingBytes;
        break;
      }
      at += part.length;
    }
    if (at === chunk.length) return;
    reader.reset(chunk, at, chunk.length);
    this.#read();
    // Copy the remainder, because the caller reuses the chunk's memory.
    const rest = chunk.slice(reader.offset);
    reader.reset(rest, 0, rest.length);
  }

  /**
   * Appends to the incomplete record in the reader, which then starts at offset 0. The buffer grows geometrically, so that a
   * large record that arrives in small chunks is not copied for each of them.
   */
  #join(part: Uint8Array): void {
    const reader = this.#reader;
    const pendingBytes = reader.remaining;
    const totalBytes = pendingBytes + part.length;
    let joined = reader.bytes;
    if (joined !== this.#joined || reader.offset > 0 || totalBytes > joined.length) {
      joined = new Uint8Array(totalBytes + (pendingBytes >> 1));
      joined.set(reader.bytes.subarray(reader.offset, reader.end));
      this.#joined = joined;
    }
    joined.set(part, pendingBytes);
    reader.reset(joined, 0, totalBytes);
  }

  /** Consumes all complete records from the reader and adds them to the checksum. */
  #read(): void {
    const reader = this.#reader;
    const start = reader.offset;
    if (this.#stage === "header") this.#header();
    if (this.#stage === "content" && this.#content.read(reader)) this.#stage = "trailers";
    if (this.#stage === "trailers" && reader.remaining > TRAILERS_MAX_BYTES) {
      throw new ProtocolError("unexpected data after the last node");
    }
    this.#sum(start, reader.offset);
  }

  /**
   * Call at the end of the file. Verifies the seals and that the file is complete.
   * @throws ProtocolError
   */
  finish(): void {
    if (this.#stage !== "trailers") {
      const part = this.#stage === "content" ? this.#content.stage : this.#stage;
      throw new ProtocolError(`the file ends within its ${part}`);
    }
    const reader = this.#reader;
    this.#seal(reader.offset);
    if (reader.remaining > ZXID_SECTION_BYTES) this.#digestSection();
    if (reader.remaining > 0) {
      const start = reader.offset;
      this.lastProcessedZxid = reader.number();
      this.#seal(start);
    }
    if (reader.remaining > 0) throw new ProtocolError(`${reader.remaining} unexpected bytes after the last checksum`);
  }

  #sum(from: number, to: number): void {
    this.#adler = adler32OfView(this.#reader.view, from, to, this.#adler);
  }

  /** Reads and verifies a seal. `from` is the offset of the first byte not yet included in the checksum. */
  #seal(from: number): void {
    const reader = this.#reader;
    this.#sum(from, reader.offset);
    const start = reader.offset;
    if (reader.remaining < SEAL_BYTES) throw new ProtocolError("a checksum is missing or truncated");
    const expected = reader.number();
    if (expected !== this.#adler) throw new ProtocolError("the checksum is wrong");
    reader.skip(END_MARK.length);
    this.#sum(start, reader.offset);
  }

  #digestSection(): void {
    const reader = this.#reader;
    const start = reader.offset;
    const zxid = reader.number();
    const version = reader.int();
    if (version >= DIGEST_VERSION) {
      if (reader.remaining < DIGEST_SECTION_BYTES - 12) throw new ProtocolError("the digest is truncated");
      const treeDigest = reader.long();
      // Apache writes zeros if there is no digest.
      if (zxid !== 0 || treeDigest !== 0n) this.#sink.digest({ zxid, treeDigest: BigInt.asUintN(64, treeDigest) });
    } else {
      reader.nullableUstring();
    }
    this.#seal(start);
  }

  #header(): void {
    const reader = this.#reader;
    if (reader.remaining < HEADER_BYTES) return;
    const { magic } = SnapshotHeader.read(reader);
    if (magic !== SNAPSHOT_MAGIC) throw new ProtocolError("it does not begin with ZKSN");
    this.#stage = "content";
  }
}
