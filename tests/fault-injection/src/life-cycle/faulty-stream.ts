import { Duplex } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import type { SeededRandom } from "@vivarium/core/runtime";
import { pick } from "../fuzz/mutations.ts";

const KINDS = ["none", "split", "repeat", "stall", "cut"] as const;
/** The handshakes that the fuzzer runs have at most this many writes per layer. */
const MAX_WRITES = 4;
const MAX_PIECES = 6;

export interface FaultyStreamOptions {
  readonly random: SeededRandom;
  /** Called instead of sending the rest of the stream. */
  onInterrupted(kind: "stall" | "cut"): void;
}

/** Wraps a stream so that one random write is split into pieces, sent twice, or sent only up to a random byte. */
export function faultyStream(stream: Duplex, { random, onInterrupted }: FaultyStreamOptions): Duplex {
  const kind = pick(random, KINDS);
  let writesBeforeFault = random.int(MAX_WRITES);

  const send = async (bytes: Buffer): Promise<void> => {
    if (writesBeforeFault-- !== 0 || kind === "none") return void stream.write(bytes);
    if (kind === "repeat") return void stream.write(Buffer.concat([bytes, bytes]));
    if (kind === "split") return sendInPieces(stream, bytes, random);
    const length = pick(random, [0, 1, random.int(bytes.length), bytes.length - 1, bytes.length]);
    await new Promise((resolve) => stream.write(bytes.subarray(0, length), resolve));
    onInterrupted(kind);
    await new Promise(() => {});
  };
  const wrapped = new Duplex({
    read: () => {},
    write: (bytes: Buffer, _encoding, done) => void send(bytes).then(() => done()),
    final: (done) => void stream.end(done),
  });
  stream.on("data", (bytes) => wrapped.push(bytes));
  stream.on("end", () => wrapped.push(null));
  stream.on("close", () => wrapped.destroy());
  return wrapped.on("error", () => {});
}

async function sendInPieces(stream: Duplex, bytes: Buffer, random: SeededRandom): Promise<void> {
  let offset = 0;
  for (let pieces = 1 + random.int(MAX_PIECES); pieces > 0; pieces--) {
    // Short pieces end inside the fields by which a server recognizes a protocol.
    const end = offset + 1 + random.int(pick(random, [2, 12, bytes.length]));
    if (end >= bytes.length) break;
    stream.write(bytes.subarray(offset, end));
    offset = end;
    // Without a pause, the kernel would join the pieces again.
    await delay(1);
  }
  stream.write(bytes.subarray(offset));
}
