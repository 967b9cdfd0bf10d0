/**
 * Curator's framing of queue entries: a version, length-prefixed items, and a terminator.
 *
 * ```text
 * 00 01 00 01   01 00 00 00 02 68 69   02
 * version       item of 2 bytes: "hi"  end
 * ```
 *
 * @see Curator's ItemSerializer
 */
import { CodecError, type Data } from "@vivarium/client";
import { bytesOf } from "../core/codec.ts";

const VERSION = 0x00010001;
const ITEM = 1;
const END = 2;

export function wrap(value: Data): Buffer {
  const bytes = bytesOf(value);
  const body = Buffer.alloc(4 + 1 + 4 + bytes.length + 1);
  body.writeInt32BE(VERSION, 0);
  body.writeUInt8(ITEM, 4);
  body.writeInt32BE(bytes.length, 5);
  body.set(bytes, 9);
  body.writeUInt8(END, 9 + bytes.length);
  return body;
}

/**
 * Extracts the value of an entry.
 * @throws CodecError if the entry is malformed or holds several values, as written by Curator's `putMulti`
 */
export function unwrap(body: Buffer | null, path: string): Buffer {
  if (body === null || body.length < 10 || body.readInt32BE(0) !== VERSION || body.readUInt8(4) !== ITEM) {
    throw new CodecError(
      path,
      "not a queue entry in Curator's format; check the `format` option, or delete the node if it is unused",
    );
  }
  const end = 9 + body.readInt32BE(5);
  if (end + 1 !== body.length || body.readUInt8(end) !== END) {
    throw new CodecError(path, "the entry does not contain exactly one value; consume it with Curator, or delete it");
  }
  return body.subarray(9, end);
}
