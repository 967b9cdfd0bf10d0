/** A minimal DER writer. Tests use it to build inputs, including invalid ones, independently of the library under test. */

export const Tag = { integer: 0x02, octets: 0x04, oid: 0x06, sequence: 0x30, context0: 0xa0, context3: 0xa3 } as const;

/** Encodes a value whose contents are the concatenated `parts`. */
export function writeDer(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length > 0xffff) throw new RangeError(`cannot encode ${length} bytes; the limit is 65535`);
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Uint8Array.of(tag, ...size), content]);
}
