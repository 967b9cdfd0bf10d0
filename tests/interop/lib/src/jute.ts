// A minimal jute codec. It shares no code with Vivarium, so the tests never compare an implementation with itself.
// 64-bit numbers are bigints.

export class Out {
  readonly #parts: Uint8Array[] = [];

  int(value: number): this {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(value);
    return this.raw(bytes);
  }

  long(value: bigint | number | string): this {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64BE(BigInt.asIntN(64, BigInt(value)));
    return this.raw(bytes);
  }

  bool(value: boolean): this {
    return this.raw(Buffer.from([value ? 1 : 0]));
  }

  buffer(value: Uint8Array | null): this {
    if (value === null) return this.int(-1);
    return this.int(value.length).raw(value);
  }

  string(value: string | null): this {
    return this.buffer(value === null ? null : Buffer.from(value, "utf8"));
  }

  vector<T>(items: readonly T[] | null, write: (out: Out, item: T) => unknown): this {
    if (items === null) return this.int(-1);
    this.int(items.length);
    for (const item of items) write(this, item);
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.#parts.push(bytes);
    return this;
  }

  bytes(): Buffer {
    return Buffer.concat(this.#parts);
  }
}

export class In {
  readonly bytes: Buffer;
  offset: number;

  constructor(bytes: Buffer, offset = 0) {
    this.bytes = bytes;
    this.offset = offset;
  }

  get left(): number {
    return this.bytes.length - this.offset;
  }

  int(): number {
    this.offset += 4;
    return this.bytes.readInt32BE(this.offset - 4);
  }

  long(): bigint {
    this.offset += 8;
    return this.bytes.readBigInt64BE(this.offset - 8);
  }

  bool(): boolean {
    this.offset += 1;
    return this.bytes.readUInt8(this.offset - 1) !== 0;
  }

  buffer(): Buffer | null {
    const length = this.int();
    if (length === -1) return null;
    if (length < 0 || length > this.left) throw new RangeError(`buffer of ${length} bytes where ${this.left} are left`);
    this.offset += length;
    return this.bytes.subarray(this.offset - length, this.offset);
  }

  string(): string | null {
    const bytes = this.buffer();
    return bytes === null ? null : bytes.toString("utf8");
  }

  vector<T>(read: (input: In) => T): T[] | null {
    const length = this.int();
    if (length === -1) return null;
    return Array.from({ length }, () => read(this));
  }
}
