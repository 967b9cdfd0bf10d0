/**
 * Reads the DER of a peer's certificate during a handshake. It visits only the values that its caller asks for. asn1js decodes
 * all of them, which takes a large part of a handshake's time, and seconds for a very long OID.
 */

export const Tag = { octets: 0x04, oid: 0x06, context0: 0x80, context1: 0x81, context3: 0x83 } as const;
const CONSTRUCTED = 0x20;
const LONG_TAG = 0x1f;
const LONG_LENGTH = 0x80;
/** In a tag of several bytes, marks each that is not the last. */
const CONTINUES = 0x80;

/** An ASN.1 value. */
export interface Value {
  /** The first byte of its tag. */
  readonly tag: number;
  /** The number of its tag, without the class. */
  readonly tagNumber: number;
  readonly content: Buffer;
  /** The offset of its tag, in the bytes from which it was read. */
  readonly start: number;
  /** The offset after it. */
  readonly end: number;
}

/** Ignores whether the value is marked as constructed, as OpenSSL does for lists. */
export function hasTag(value: Value | undefined, tag: number): boolean {
  return value !== undefined && (value.tag & ~CONSTRUCTED) === tag;
}

export function valuesIn({ content }: Value, read = readValue): Value[] {
  const values: Value[] = [];
  for (let offset = 0; offset < content.length; offset = (values.at(-1) as Value).end) {
    values.push(read(content, offset));
  }
  return values;
}

/** Like `valuesIn`, but accepts BER. @throws RangeError if the value is missing, or is not marked as constructed */
export function elementsOf(value: Value | undefined): Value[] {
  if (value === undefined || (value.tag & CONSTRUCTED) === 0) throw new RangeError("expected a constructed value");
  return valuesIn(value, readBerValue);
}

/** @throws RangeError if the value is incomplete, or has a form of tag or length that only BER allows here */
export function readValue(bytes: Buffer, offset = 0): Value {
  const isBer = (bytes.readUInt8(offset) & LONG_TAG) === LONG_TAG || bytes.readUInt8(offset + 1) === LONG_LENGTH;
  if (isBer) throw new RangeError("a value is not in DER format");
  return readBerValue(bytes, offset);
}

/**
 * Also reads long tags and indefinite lengths (X.690, sections 8.1.2.4 and 8.1.3.6), which OpenSSL and Java accept in names.
 * @throws RangeError if the value is incomplete
 */
export function readBerValue(bytes: Buffer, start = 0): Value {
  let offset = start;
  const tag = bytes.readUInt8(offset++);
  let tagNumber = tag & LONG_TAG;
  if (tagNumber === LONG_TAG) {
    tagNumber = 0;
    do tagNumber = tagNumber * CONTINUES + (bytes.readUInt8(offset) % CONTINUES);
    while (bytes.readUInt8(offset++) >= CONTINUES);
  }
  const first = bytes.readUInt8(offset++);
  if (first === LONG_LENGTH) {
    // Two zero bytes follow the last element.
    let contentEnd = offset;
    while (bytes.readUInt16BE(contentEnd) !== 0) contentEnd = readBerValue(bytes, contentEnd).end;
    return { tag, tagNumber, content: bytes.subarray(offset, contentEnd), start, end: contentEnd + 2 };
  }
  const lengthBytes = first < LONG_LENGTH ? 0 : first - LONG_LENGTH;
  const end = offset + lengthBytes + (lengthBytes === 0 ? first : bytes.readUIntBE(offset, lengthBytes));
  if (end > bytes.length) throw new RangeError("a value is incomplete");
  return { tag, tagNumber, content: bytes.subarray(offset + lengthBytes, end), start, end };
}
