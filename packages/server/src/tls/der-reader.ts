/**
 * Reads the DER of a peer's certificate during a handshake. It visits only the values that its caller asks for. asn1js decodes
 * all of them, which takes a large part of a handshake's time, and seconds for a very long OID.
 */

export const Tag = { octets: 0x04, oid: 0x06, context0: 0x80, context1: 0x81, context3: 0x83 } as const;
const CONSTRUCTED = 0x20;
const LONG_TAG = 0x1f;
const LONG_LENGTH = 0x80;

/** An ASN.1 value. */
export interface Value {
  readonly tag: number;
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

/** Returns the number of a tag, without its class. */
export const tagNumberOf = ({ tag }: Value): number => tag & LONG_TAG;

export function valuesIn({ content }: Value): Value[] {
  const values: Value[] = [];
  for (let offset = 0; offset < content.length; offset = (values.at(-1) as Value).end) {
    values.push(readValue(content, offset));
  }
  return values;
}

/** Like `valuesIn`, but strict. @throws RangeError if the value is missing, or is not marked as constructed */
export function elementsOf(value: Value | undefined): Value[] {
  if (value === undefined || (value.tag & CONSTRUCTED) === 0) throw new RangeError("expected a constructed value");
  return valuesIn(value);
}

/** @throws RangeError if the value is incomplete, or has a form of tag or length that only BER allows here */
export function readValue(bytes: Buffer, offset = 0): Value {
  const tag = bytes.readUInt8(offset);
  const first = bytes.readUInt8(offset + 1);
  if ((tag & LONG_TAG) === LONG_TAG || first === LONG_LENGTH) throw new RangeError("a value is not in DER format");
  const lengthBytes = first < LONG_LENGTH ? 0 : first - LONG_LENGTH;
  const start = offset + 2 + lengthBytes;
  const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(offset + 2, lengthBytes));
  if (end > bytes.length) throw new RangeError("a value is incomplete");
  return { tag, content: bytes.subarray(start, end), start: offset, end };
}
