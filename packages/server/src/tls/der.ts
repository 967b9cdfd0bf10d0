/** DER, as far as certificates and key stores need it: values in values, each with a tag and a length. (X.690) */

export const Tag = { integer: 0x02, octets: 0x04, oid: 0x06, sequence: 0x30, context0: 0xa0, context3: 0xa3 } as const;

export interface Der {
  readonly tag: number;
  readonly content: Uint8Array;
  /** With tag and length. */
  readonly whole: Uint8Array;
}

/** What is read is not DER, or not what it is taken for. */
export class DerError extends Error {
  override readonly name = "DerError";
}

/** The value at the beginning of `bytes`. @throws DerError */
export function readDer(bytes: Uint8Array): Der {
  const [tag, first] = bytes;
  if (tag === undefined || first === undefined) throw new DerError("it ends in the middle of a value");
  let start = 2;
  let length = first;
  if (first >= 0x80) {
    const count = first & 0x7f;
    if (count === 0 || count > 4) throw new DerError("it has a length that DER does not allow");
    length = 0;
    for (const byte of bytes.subarray(2, 2 + count)) length = length * 256 + byte;
    start += count;
  }
  if (start + length > bytes.length) throw new DerError("it ends in the middle of a value");
  return { tag, content: bytes.subarray(start, start + length), whole: bytes.subarray(0, start + length) };
}

/** The values inside a sequence, a set or an explicit tag. */
export function partsOf({ content }: Der): Der[] {
  const parts: Der[] = [];
  for (let rest = content; rest.length > 0; rest = rest.subarray((parts.at(-1) as Der).whole.length)) {
    parts.push(readDer(rest));
  }
  return parts;
}

/** The part at `index`, which must be there. */
export function part(value: Der, index: number): Der {
  const found = partsOf(value)[index];
  if (found === undefined) throw new DerError("a value is missing");
  return found;
}

/** The bytes of an octet string, also of one in pieces. */
export function octetsOf(value: Der): Uint8Array {
  const isInPieces = (value.tag & 0x20) !== 0;
  return isInPieces ? Buffer.concat(partsOf(value).map(octetsOf)) : value.content;
}

/** "2.5.4.3" */
export function oidOf({ tag, content }: Der): string {
  if (tag !== Tag.oid) throw new DerError("an object identifier is missing");
  const numbers: number[] = [];
  let number = 0;
  for (const byte of content) {
    number = number * 128 + (byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(number);
    number = 0;
  }
  const [first = 0, ...others] = numbers;
  const root = Math.min(2, Math.floor(first / 40));
  return [root, first - root * 40, ...others].join(".");
}

export function integerOf({ content }: Der): number {
  let number = 0;
  for (const byte of content) number = number * 256 + byte;
  return number;
}

/** A value of these parts, which are written already. */
export function writeDer(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 0x80) return Buffer.concat([Uint8Array.of(tag, length), content]);
  const size = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  if (length > 0xffff) throw new DerError("a value is too long to be written here");
  return Buffer.concat([Uint8Array.of(tag, ...size), content]);
}
