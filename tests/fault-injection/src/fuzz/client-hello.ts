/** Builds a valid TLS ClientHello (RFC 8446, section 4.1.2), from which the malformed ones are derived. */
import type { SeededRandom } from "@vivarium/core/runtime";
import { join } from "./mutations.ts";

const bytesOf = (hex: string) => new Uint8Array(Buffer.from(hex, "hex"));

/** Concatenates the parts and adds a length prefix of `lengthBytes` bytes. */
function lengthPrefixed(lengthBytes: 1 | 2 | 3, ...parts: Uint8Array[]): Uint8Array {
  const payload = join(...parts);
  const length = Buffer.alloc(lengthBytes);
  length.writeUIntBE(payload.length, 0, lengthBytes);
  return join(length, payload);
}

const HANDSHAKE = 22;

/** Wraps a payload in a TLS record. The default content type is handshake. */
export const tlsRecord = (payload: Uint8Array, type = HANDSHAKE) =>
  join(new Uint8Array([type, 3, 1]), lengthPrefixed(2, payload));

/** Builds a handshake message without the record header. Type 1 is ClientHello. */
export const handshakeMessage = (type: number, body: Uint8Array) =>
  join(new Uint8Array([type]), lengthPrefixed(3, body));

const extension = (type: string, body: Uint8Array) => join(bytesOf(type), lengthPrefixed(2, body));

/** Builds the body of a ClientHello that offers TLS 1.2, or both 1.3 and 1.2. */
export function helloBody(random: SeededRandom): Uint8Array {
  const offersTls13 = random.int(2) === 0;
  const share = lengthPrefixed(2, bytesOf("001d"), lengthPrefixed(2, random.bytes(32)));
  const extensions = [
    extension("0000", lengthPrefixed(2, new Uint8Array([0]), lengthPrefixed(2, Buffer.from("localhost")))),
    extension("000a", lengthPrefixed(2, bytesOf("001d0017"))),
    extension("000b", lengthPrefixed(1, bytesOf("00"))),
    extension("000d", lengthPrefixed(2, bytesOf("0403050306030804080508060401"))),
    extension("0017", new Uint8Array(0)),
    ...(offersTls13 ? [extension("002b", lengthPrefixed(1, bytesOf("03040303"))), extension("0033", share)] : []),
  ];
  return join(
    bytesOf("0303"),
    random.bytes(32),
    lengthPrefixed(1, random.bytes(32)),
    lengthPrefixed(2, bytesOf("130113021303c02bc02fc02cc030")),
    lengthPrefixed(1, bytesOf("00")),
    lengthPrefixed(2, ...extensions),
  );
}

export const helloRecord = (body: Uint8Array) => tlsRecord(handshakeMessage(1, body));
export const clientHello = (random: SeededRandom) => helloRecord(helloBody(random));
