// Decodes the election and quorum streams between servers into messages. It shares no code with packages/.

import { In } from "./jute.ts";
import type { Link } from "./links.ts";

const packetNames = [
  undefined,
  "REQUEST",
  "PROPOSAL",
  "ACK",
  "COMMIT",
  "PING",
  "REVALIDATE",
  "SYNC",
  "INFORM",
  "COMMITANDACTIVATE",
  "NEWLEADER",
  "FOLLOWERINFO",
  "UPTODATE",
  "DIFF",
  "TRUNC",
  "SNAP",
  "OBSERVERINFO",
  "LEADERINFO",
  "ACKEPOCH",
  "INFORMANDACTIVATE",
];
const states = ["LOOKING", "FOLLOWING", "LEADING", "OBSERVING"];
const signature = "BenWasHere";

class Incomplete extends Error {}

/** A reader that throws `Incomplete` instead of RangeError when it runs out of bytes. */
class PartialReader extends In {
  #need(size: number): void {
    if (this.left < size) throw new Incomplete();
  }
  override int(): number {
    this.#need(4);
    return super.int();
  }
  override long(): bigint {
    this.#need(8);
    return super.long();
  }
  take(size: number): Buffer {
    this.#need(size);
    this.offset += size;
    return this.bytes.subarray(this.offset - size, this.offset);
  }
  override buffer(): Buffer | null {
    const length = this.int();
    return length === -1 ? null : this.take(length);
  }
}

const readId = (input: In) => ({ scheme: input.string(), id: input.string() });

/** Reads one QuorumPacket as `{kind, value}`. */
function readPacket(input: PartialReader) {
  const type = input.int();
  const kind = packetNames[type];
  if (kind === undefined) throw new Error(`unknown packet type ${type}`);
  const zxid = input.long();
  const data = input.buffer();
  const authinfo = input.vector(readId);
  return { kind, value: { zxid, dataSize: data === null ? null : data.length, authinfo } };
}

/** Reads the raw snapshot that follows a SNAP packet, including its signature. */
function readSnapshot(input: PartialReader) {
  const sessions = Array.from({ length: input.int() }, () => ({ id: input.long(), timeout: input.int() }));
  const acls = Array.from({ length: input.int() }, () => ({
    id: input.long(),
    acl: input.vector(() => ({ perms: input.int(), ...readId(input) })),
  }));
  const paths: (string | null)[] = [];
  for (let path = input.string(); path !== "/"; path = input.string()) {
    paths.push(path);
    input.buffer();
    input.take(8 + 60);
  }
  const seal = input.string();
  if (seal !== signature) throw new Error(`${JSON.stringify(seal)} after a snapshot`);
  return { kind: "snapshot", value: { sessions, acls: acls.length, paths } };
}

function readInitialMessage(input: PartialReader) {
  const version = input.long();
  return { kind: "initial", value: { version, sid: input.long(), addresses: input.string() } };
}

function readNotification(input: PartialReader) {
  const body = new PartialReader(input.take(input.int()));
  const value = {
    state: states[body.int()],
    leader: body.long(),
    zxid: body.long(),
    electionEpoch: body.long(),
    peerEpoch: body.long(),
    version: body.int(),
    config: body.string(),
  };
  return { kind: "notification", value };
}

type DecodedRecord = ReturnType<
  typeof readPacket | typeof readSnapshot | typeof readInitialMessage | typeof readNotification
>;

export type QuorumMessage = DecodedRecord & { bytes: Buffer };

/** Decodes one direction of a connection. */
export class DirectionDecoder {
  #bytes: Buffer = Buffer.alloc(0);
  #next: (input: PartialReader) => DecodedRecord;
  readonly #port: Link["port"];

  constructor({ port, fromDialer }: { port: Link["port"]; fromDialer: boolean }) {
    this.#port = port;
    this.#next = port === "quorum" ? readPacket : fromDialer ? readInitialMessage : readNotification;
  }

  /** The bytes of an incomplete trailing message. */
  get rest(): Buffer {
    return this.#bytes;
  }

  /** Returns the messages that `chunk` completes. */
  push(chunk: Buffer): QuorumMessage[] {
    this.#bytes = Buffer.concat([this.#bytes, chunk]);
    const messages: QuorumMessage[] = [];
    for (;;) {
      const input = new PartialReader(this.#bytes);
      if (input.left === 0) return messages;
      try {
        const message = this.#next(input);
        messages.push({ ...message, bytes: this.#bytes.subarray(0, input.offset) });
        this.#bytes = this.#bytes.subarray(input.offset);
        if (this.#port === "election") this.#next = readNotification;
        else this.#next = message.kind === "SNAP" ? readSnapshot : readPacket;
      } catch (error) {
        if (error instanceof Incomplete) return messages;
        throw error;
      }
    }
  }
}
