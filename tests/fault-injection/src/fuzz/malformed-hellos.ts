import type { SeededRandom } from "@vivarium/core/runtime";
import { clientHello, handshakeMessage, helloBody, helloRecord, tlsRecord } from "./client-hello.ts";
import { extended, flipBits, join, type MalformedInputKind, pick, truncated } from "./mutations.ts";

const BOUNDARY_LENGTHS = [0, 1, 0x3fff, 0x4001, 0x7fff, 0xffff];
/** Handshake types that are invalid as a first message: server messages, later messages and unknown types. */
const UNEXPECTED_MESSAGES = [0, 2, 4, 8, 11, 13, 14, 15, 16, 20, 24, 99, 254];
const REPEATED_RECORDS = 200;
/** The content type of an alert record. */
const ALERT_CONTENT_TYPE = 21;

const bytes = (...values: number[]) => new Uint8Array(values);

/** Overwrites 16 bits at a random offset, which may be a length field, with a boundary value. */
function withBoundaryLength(random: SeededRandom, from: number): Uint8Array {
  const copy = clientHello(random);
  new DataView(copy.buffer).setUint16(from + random.int(copy.length - from - 1), pick(random, BOUNDARY_LENGTHS));
  return copy;
}

/** Returns a ClientHello fragmented into records of a few bytes each. */
function fragmentedHello(random: SeededRandom): Uint8Array {
  const message = handshakeMessage(1, helloBody(random));
  const size = 1 + random.int(20);
  const records = Array.from({ length: Math.ceil(message.length / size) }, (_, i) =>
    tlsRecord(message.subarray(i * size, (i + 1) * size)),
  );
  return join(...records);
}

/** Malformed TLS ClientHello messages. Length fields are correct unless they are the target of the mutation. */
export const malformedHellos: readonly MalformedInputKind[] = [
  ["flipped bits", (r) => flipBits(r, clientHello(r))],
  ["flipped bits after the record header", (r) => helloRecord(flipBits(r, helloBody(r)))],
  ["an invalid length", (r) => withBoundaryLength(r, 3)],
  ["an invalid length in the extensions", (r) => withBoundaryLength(r, 90)],
  ["a short hello", (r) => helloRecord(truncated(r, helloBody(r)))],
  ["a long hello", (r) => helloRecord(extended(r, helloBody(r)))],
  ["a fragmented hello", fragmentedHello],
  ["two hellos", (r) => join(clientHello(r), clientHello(r))],
  ["a valid hello followed by garbage", (r) => join(clientHello(r), r.bytes(1 + r.int(2000)))],
  ["a valid hello followed by a disconnect", clientHello],
  [
    "an unexpected handshake message",
    (r) => tlsRecord(handshakeMessage(pick(r, UNEXPECTED_MESSAGES), r.bytes(r.int(100)))),
  ],
  ["an unexpected record", (r) => join(clientHello(r), tlsRecord(r.bytes(r.int(100)), 20 + r.int(6)))],
  ["many empty records", () => join(...Array.from({ length: REPEATED_RECORDS }, () => tlsRecord(bytes())))],
  [
    "many warnings",
    (r) =>
      join(
        clientHello(r),
        ...Array.from({ length: REPEATED_RECORDS }, () => tlsRecord(bytes(1, 90), ALERT_CONTENT_TYPE)),
      ),
  ],
  ["a message of 16 MB", (r) => tlsRecord(join(bytes(1, 255, 255, 255), r.bytes(16_000)))],
  ["SSL 2", (r) => join(bytes(0x80, 46, 1, 3, 1, 0, 21, 0, 0, 0, 16), r.bytes(37))],
  ["not TLS", (r) => join(bytes(r.int(22)), r.bytes(r.int(100)))],
  ["random bytes after the content type", (r) => join(bytes(22), r.bytes(r.int(300)))],
  ["half a hello", (r) => clientHello(r).slice(0, 1 + r.int(150)), "hangs"],
  ["a valid hello followed by silence", clientHello, "hangs"],
];
