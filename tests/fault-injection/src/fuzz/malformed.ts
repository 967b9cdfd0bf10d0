/**
 * Generates malformed frames from a seed, for each stage of a connection. Input that ends in the middle of a frame
 * "hangs": its connection stays open until a newer one evicts it.
 */

import { OpCode } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import { framed } from "@vivarium/test-support";
import type { Session } from "@vivarium/test-support/processes";
import { malformedHellos } from "./malformed-hellos.ts";
import { extended, flipBits, join, type MalformedInputKind, pick, truncated } from "./mutations.ts";
import { BAD_ROOT, connectRequest, validRequest } from "./valid-requests.ts";

/** "hello" is before the TLS handshake, "new" is before the ConnectRequest, and "open" is within a session. */
export type Stage = "hello" | "new" | "open";

export interface Malformed {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** The input is incomplete, so the server keeps waiting for more. */
  readonly hangs: boolean;
}

const MAX_BUFFER = 0xfffff;
const NEW_SESSION: Session = { id: 0n, password: new Uint8Array(16) };
const BOUNDARY_INTS = [-0x80000000, -2, -1, 0, 1, 0xffff, MAX_BUFFER, 0x7fffffff];
const SPECIAL_XIDS = [-0x80000000, -100, -8, -4, -2, -1, 0, 0x7fffffff];
/** Op codes that are internal, unknown, or unsupported by a standalone server. */
const INVALID_OPS = [
  OpCode.notification,
  OpCode.check,
  OpCode.deleteContainer,
  OpCode.createSession,
  OpCode.error,
  10,
  99,
  -12,
  108,
  0x7fffffff,
];
/**
 * An overlong encoding, a surrogate, a code point beyond Unicode, a lone continuation byte, a truncated sequence, and
 * invalid bytes.
 */
const BAD_UTF8 = ["c0af", "eda080", "f5808080", "80", "e282", "fe", "ff"].map(
  (hex) => new Uint8Array(Buffer.from(hex, "hex")),
);
const BAD_PATHS = [
  "",
  "bad",
  "//",
  "/bad/",
  "/bad//x",
  "/bad/.",
  "/bad/../x",
  "/bad/\u0000",
  "/bad/\ud800",
  "/bad/\uffff",
];

const text = (value: string) => new Uint8Array(Buffer.from(value));
const int = (value: number) => {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value | 0);
  return new Uint8Array(bytes);
};
const withLength = (length: number, payload: Uint8Array) => join(int(length), payload);
const request = (xid: number, type: number, body: Uint8Array) => framed(join(int(xid), int(type), body));

/** Overwrites 32 bits at a random offset, which may be a length, count or version, with a boundary value. */
function withBoundaryInt(random: SeededRandom, payload: Uint8Array, from: number): Uint8Array {
  const copy = payload.slice();
  if (copy.length < from + 4) return copy;
  new DataView(copy.buffer).setInt32(from + random.int(copy.length - from - 3), pick(random, BOUNDARY_INTS));
  return copy;
}

/** A create whose path is these bytes. */
function createAt(random: SeededRandom, path: Uint8Array): Uint8Array {
  const acl = join(int(1), int(31), int(5), text("world"), int(6), text("anyone"));
  return request(random.int(1000), OpCode.create, join(int(path.length), path, int(0), acl, int(0)));
}

const kinds: Record<Stage, readonly MalformedInputKind[]> = {
  hello: malformedHellos,
  new: [
    ["random bytes", (r) => r.bytes(1 + r.int(300))],
    ["a negative length", (r) => withLength(-1 - r.int(0x7fffffff), r.bytes(r.int(50)))],
    ["a length over jute.maxbuffer", (r) => withLength(MAX_BUFFER + 1 + r.int(0x7ff00000), r.bytes(r.int(50)))],
    ["an empty frame", () => int(0)],
    ["half a length", (r) => r.bytes(1 + r.int(3)), "hangs"],
    ["a half-sent ConnectRequest", (r) => framed(connectRequest(NEW_SESSION)).slice(0, 5 + r.int(40)), "hangs"],
    ["HTTP", () => text("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")],
    ["TLS", (r) => join(new Uint8Array([22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3]), r.bytes(200))],
    ["four letters", (r) => text(pick(r, ["ruok", "dump", "kill", "quit", "stmk", "abcd", "srvr", "mntr"]))],
    ["a ConnectRequest with flipped bits", (r) => framed(flipBits(r, connectRequest(NEW_SESSION)))],
    ["a ConnectRequest with a boundary integer", (r) => framed(withBoundaryInt(r, connectRequest(NEW_SESSION), 0))],
    ["a short ConnectRequest", (r) => framed(truncated(r, connectRequest(NEW_SESSION)))],
    ["a long ConnectRequest", (r) => framed(extended(r, connectRequest(NEW_SESSION)))],
    ["an unknown session", (r) => framed(connectRequest({ id: BigInt(1 + r.int(1e6)), password: r.bytes(16) }))],
    ["a password of the wrong length", (r) => framed(connectRequest({ id: 1n, password: r.bytes(r.int(40)) }))],
  ],
  open: [
    ["flipped bits", (r) => framed(flipBits(r, validRequest(r)))],
    ["a boundary integer", (r) => framed(withBoundaryInt(r, validRequest(r), 8))],
    ["a short request", (r) => framed(truncated(r, validRequest(r)))],
    ["a long request", (r) => framed(extended(r, validRequest(r)))],
    ["a random body", (r) => framed(join(validRequest(r).slice(0, 8), r.bytes(r.int(200))))],
    ["only random bytes", (r) => framed(r.bytes(r.int(100)))],
    ["bad UTF-8 in a path", (r) => createAt(r, join(text(`${BAD_ROOT}/`), pick(r, BAD_UTF8)))],
    ["a bad path", (r) => createAt(r, text(pick(r, BAD_PATHS)))],
    [
      "a path of 10,000 bytes",
      (r) => createAt(r, text(`${BAD_ROOT}/${"x".repeat(10_000)}`)).slice(0, r.int(2) === 0 ? 50 : undefined),
      "hangs",
    ],
    ["an invalid op code", (r) => request(r.int(1000), pick(r, INVALID_OPS), r.bytes(r.int(60)))],
    ["a special xid", (r) => framed(join(int(pick(r, SPECIAL_XIDS)), validRequest(r).slice(4)))],
    [
      "a multi without a terminator",
      (r) => request(1, OpCode.multi, join(int(OpCode.delete), new Uint8Array([0]), int(-1), r.bytes(20))),
    ],
    ["a multi with random operations", (r) => request(1, OpCode.multi, join(int(r.int(120)), r.bytes(r.int(80))))],
    [
      "a count without items",
      (r) =>
        request(
          -8,
          pick(r, [OpCode.setWatches, OpCode.setWatches2]),
          join(int(0), int(0), int(pick(r, BOUNDARY_INTS))),
        ),
    ],
    ["a negative length", (r) => withLength(-1 - r.int(0x7fffffff), validRequest(r))],
    ["a length over jute.maxbuffer", (r) => withLength(MAX_BUFFER + 1 + r.int(0x7ff00000), validRequest(r))],
    ["an empty frame", () => int(0)],
    ["a half-sent request", (r) => framed(validRequest(r)).slice(0, -1), "hangs"],
    ["an incomplete frame of 1 MB", (r) => withLength(MAX_BUFFER, r.bytes(r.int(2000))), "hangs"],
  ],
};

export function malformed(random: SeededRandom, stage: Stage): Malformed {
  const [name, make, hangs] = pick(random, kinds[stage]);
  return { name: `${stage}: ${name}`, bytes: make(random), hangs: hangs !== undefined };
}
