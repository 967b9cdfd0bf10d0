/**
 * The encrypted file format: AES-256-GCM in chunks. Each chunk is authenticated before use, and a file of any size can
 * be read at any offset with little memory. Appending leaves existing chunks unchanged.
 *
 * Layout: `"VIVASEAL" | salt (16 bytes)`, then for each chunk `plaintext length (4) | nonce (12) | ciphertext | tag
 * (16)`.
 *
 * The file key is derived from the key file's secret, the salt and the file name. Nonces are random, because the data
 * of an interrupted run is overwritten. Each chunk's offset is authenticated, so chunks cannot be reordered or omitted.
 * Truncation is detected by the file length in the signed manifest.
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { invariant } from "@vivarium/core/base";
import type { DiskFile } from "@vivarium/core/runtime";
import { DamageError } from "./backup-error.ts";
import type { BackupKey } from "./backup-key.ts";
import { ReadOnlyFile } from "./read-only-disk.ts";

const MAGIC = Buffer.from("VIVASEAL");
const SALT_BYTES = 16;
const HEADER_BYTES = MAGIC.length + SALT_BYTES;
/** The maximum plaintext size of a chunk. */
const MAX_CHUNK_BYTES = 1024 * 1024;
const NONCE_BYTES = 12;
const CHUNK_HEADER_BYTES = 4 + NONCE_BYTES;
const TAG_BYTES = 16;
const CIPHER = "aes-256-gcm";

export interface EncryptOptions {
  readonly key: BackupKey;
  readonly name: string;
  /** The existing file when appending; null for a new file. */
  readonly before: EncryptedFile | null;
}

/** Encrypts a stream, and yields the bytes to append to the file. */
export async function* sealed(
  chunks: AsyncIterable<Uint8Array>,
  { key, name, before }: EncryptOptions,
): AsyncGenerator<Uint8Array, void, void> {
  const salt = before?.salt ?? randomBytes(SALT_BYTES);
  if (before === null) yield Buffer.concat([MAGIC, salt]);
  const fileKey = key.forFile(salt, name);
  let at = before === null ? 0 : await before.size();
  const chunk = Buffer.alloc(MAX_CHUNK_BYTES);
  let filled = 0;
  const encryptChunk = (): Uint8Array => {
    const header = Buffer.alloc(CHUNK_HEADER_BYTES);
    header.writeUInt32BE(filled);
    const nonce = randomBytes(NONCE_BYTES);
    nonce.copy(header, 4);
    const cipher = createCipheriv(CIPHER, fileKey, nonce).setAAD(offsetAad(at));
    const content = Buffer.concat([
      header,
      cipher.update(chunk.subarray(0, filled)),
      cipher.final(),
      cipher.getAuthTag(),
    ]);
    at += filled;
    filled = 0;
    return content;
  };
  for await (const plain of chunks) {
    for (let consumedBytes = 0; consumedBytes < plain.length;) {
      const part = plain.subarray(consumedBytes, consumedBytes + MAX_CHUNK_BYTES - filled);
      chunk.set(part, filled);
      filled += part.length;
      consumedBytes += part.length;
      if (filled === MAX_CHUNK_BYTES) yield encryptChunk();
    }
  }
  if (filled > 0) yield encryptChunk();
}

/** Encodes a chunk's plaintext offset as additional authenticated data. */
function offsetAad(at: number): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleBE(at);
  return bytes;
}

interface Chunk {
  /** The offset in the plaintext. */
  readonly at: number;
  readonly bytes: number;
  /** The offset in the encrypted file. */
  readonly offset: number;
}

/** A decrypted, read-only view of an encrypted file. */
export class EncryptedFile extends ReadOnlyFile {
  readonly path: string;
  readonly salt: Uint8Array;
  readonly #file: DiskFile;
  readonly #key: Buffer;
  readonly #chunks: readonly Chunk[];
  readonly #size: number;
  /** Caches the last chunk, because reads are sequential and not aligned to chunks. */
  #current = { at: 0, bytes: new Uint8Array(0) };

  /** @throws BackupError */
  static async open(file: DiskFile, key: BackupKey, name: string): Promise<EncryptedFile> {
    const header = Buffer.alloc(HEADER_BYTES);
    const count = await file.read(header, 0);
    const chunks = await chunksOf(file);
    if (count < HEADER_BYTES || !header.subarray(0, MAGIC.length).equals(MAGIC) || chunks === null) {
      throw new DamageError(`${file.path} is not a valid encrypted file`);
    }
    return new EncryptedFile(file, key, name, header.subarray(MAGIC.length), chunks);
  }

  private constructor(file: DiskFile, key: BackupKey, name: string, salt: Uint8Array, chunks: readonly Chunk[]) {
    super();
    this.path = file.path;
    this.salt = salt;
    this.#file = file;
    this.#key = key.forFile(salt, name);
    this.#chunks = chunks;
    const last = chunks.at(-1);
    this.#size = last === undefined ? 0 : last.at + last.bytes;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let filled = 0;
    while (filled < target.length && position + filled < this.#size) {
      const at = position + filled;
      const plain = await this.#plainAt(at);
      const part = plain.bytes.subarray(at - plain.at).subarray(0, target.length - filled);
      target.set(part, filled);
      filled += part.length;
    }
    return filled;
  }

  async #plainAt(position: number): Promise<{ readonly at: number; readonly bytes: Uint8Array }> {
    const { at, bytes } = this.#current;
    if (position >= at && position < at + bytes.length) return this.#current;
    const chunk = this.#chunks.findLast((candidate) => candidate.at <= position);
    invariant(chunk !== undefined, "the first chunk starts at offset 0");
    this.#current = { at: chunk.at, bytes: await this.#open(chunk) };
    return this.#current;
  }

  async #open({ at, bytes, offset }: Chunk): Promise<Uint8Array<ArrayBuffer>> {
    const sealed = Buffer.alloc(CHUNK_HEADER_BYTES + bytes + TAG_BYTES);
    await this.#file.read(sealed, offset);
    const end = sealed.length - TAG_BYTES;
    try {
      const decipher = createDecipheriv(CIPHER, this.#key, sealed.subarray(4, CHUNK_HEADER_BYTES));
      decipher.setAAD(offsetAad(at)).setAuthTag(sealed.subarray(end));
      return Buffer.concat([decipher.update(sealed.subarray(CHUNK_HEADER_BYTES, end)), decipher.final()]);
    } catch (error) {
      throw new DamageError(`${this.path} was changed after it was written`, error);
    }
  }

  async size(): Promise<number> {
    return this.#size;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Indexes the chunks of a file. Returns null if a chunk length is invalid. */
async function chunksOf(file: DiskFile): Promise<Chunk[] | null> {
  const chunks: Chunk[] = [];
  const size = await file.size();
  const length = Buffer.alloc(4);
  let at = 0;
  for (let offset = HEADER_BYTES; offset < size;) {
    await file.read(length, offset);
    const bytes = length.readUInt32BE();
    if (bytes === 0 || bytes > MAX_CHUNK_BYTES) return null;
    chunks.push({ at, bytes, offset });
    at += bytes;
    offset += CHUNK_HEADER_BYTES + bytes + TAG_BYTES;
    if (offset > size) return null;
  }
  return chunks;
}
