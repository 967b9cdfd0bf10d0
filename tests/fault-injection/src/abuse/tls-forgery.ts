/** TLS input that is valid but that no library sends: a last flight that is held back, and tiny records. */
import { createCipheriv, createHmac } from "node:crypto";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type ConnectionOptions, connect } from "node:tls";
import { times, untilEvent } from "./attacker.ts";

/** The only cipher suite that `RecordWriter` implements. */
export const CIPHER_SUITE = "TLS_AES_128_GCM_SHA256";
export const ContentType = { changeCipherSpec: 20, alert: 21, handshake: 22, applicationData: 23 } as const;

export interface HeldHandshake {
  /** The client's messages after its ClientHello, which have not been sent. */
  readonly lastFlight: Buffer;
  /** The key material of the client's records after a handshake of TLS 1.3. */
  readonly secret: Buffer;
}

/** Runs a handshake up to the client's last flight. Later input is discarded. Returns null if the server closes first. */
export async function holdHandshake(socket: Socket, options: ConnectionOptions): Promise<HeldHandshake | null> {
  const held: Buffer[] = [];
  let secret = Buffer.alloc(0);
  let isHello = true;
  const transport = new Duplex({
    read() {},
    write(bytes, _, done) {
      if (isHello) socket.write(bytes);
      else if (held.push(bytes) === 1) socket.emit("lastFlight");
      isHello = false;
      done();
    },
  });
  const secured = connect({ ...options, socket: transport, rejectUnauthorized: false }).on("error", () => {});
  secured.on("keylog", (line) => {
    const [label, , value = ""] = line.toString().trim().split(" ");
    if (label === "CLIENT_TRAFFIC_SECRET_0") secret = Buffer.from(value, "hex");
  });
  const forward = (bytes: Buffer) => transport.push(bytes);
  await untilEvent(socket.on("data", forward).resume(), "lastFlight");
  // A long flight is written in several pieces.
  for (let pieces = 0; pieces < held.length; await nextTurn()) pieces = held.length;
  socket.off("data", forward);
  const lastFlight = Buffer.concat(held);
  secured.destroy();
  return lastFlight.length === 0 ? null : { lastFlight, secret };
}

const TAG_BYTES = 16;
const BLOCK_BYTES = 16;

/** Encrypts the records of a client of TLS 1.3 (RFC 8446, sections 5.2 and 7). */
export class RecordWriter {
  #secret: Buffer;
  #key: Buffer;
  #iv: Buffer;
  #sequence = 0;

  constructor(secret: Buffer) {
    this.#secret = secret;
    this.#key = this.#expand("key", 16);
    this.#iv = this.#expand("iv", 12);
  }

  #expand(label: string, length: number): Buffer {
    const info = Buffer.from(`\0${String.fromCharCode(length, 6 + label.length)}tls13 ${label}\0\x01`, "latin1");
    return createHmac("sha256", this.#secret).update(info).digest().subarray(0, length);
  }

  #writeNonce(target: Buffer, at: number, sequence: number): void {
    for (let i = 0; i < 8; i++) target[at + i] = this.#iv[i] as number;
    target.writeInt32BE(this.#iv.readInt32BE(8) ^ sequence, at + 8);
  }

  #seal(plaintext: Uint8Array, sequence: number): Buffer {
    const header = Buffer.of(ContentType.applicationData, 3, 3, 0, 0);
    header.writeUInt16BE(plaintext.length + TAG_BYTES, 3);
    const nonce = Buffer.alloc(12);
    this.#writeNonce(nonce, 0, sequence);
    const cipher = createCipheriv("aes-128-gcm", this.#key, nonce).setAAD(header);
    return Buffer.concat([header, cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
  }

  /** Returns one record with this content, of at most 16 KiB. */
  record(content: Uint8Array, type: number = ContentType.applicationData): Buffer {
    return this.#seal(Buffer.concat([content, Uint8Array.of(type)]), this.#sequence++);
  }

  /** Returns a KeyUpdate message that asks the server to update its keys too. */
  keyUpdate(): Buffer {
    const record = this.record(Uint8Array.of(24, 0, 0, 1, 1), ContentType.handshake);
    this.#secret = this.#expand("traffic upd", 32);
    this.#key = this.#expand("key", 16);
    this.#iv = this.#expand("iv", 12);
    this.#sequence = 0;
    return record;
  }

  /** Returns one record for each byte. */
  oneByteRecords(bytes: Uint8Array): Buffer {
    return this.#tinyRecords(bytes, ContentType.applicationData);
  }

  /** Returns records whose plaintext is the content type and one byte of padding. */
  emptyRecords(count: number): Buffer {
    return this.#tinyRecords(Buffer.alloc(count, ContentType.applicationData), 0);
  }

  /**
   * Returns a record for each of the `firsts`, whose plaintext is that byte and `second`. A cipher object for each would
   * cost the test more than the record costs the server. So one call encrypts the counter blocks of all records, and
   * the tags come from tables, which is possible because GCM's hash is linear (NIST SP 800-38D, section 7.1).
   */
  #tinyRecords(firsts: Uint8Array, second: number): Buffer {
    const counters = Buffer.alloc(firsts.length * 2 * BLOCK_BYTES);
    for (let block = 0; block < 2 * firsts.length; block++) {
      this.#writeNonce(counters, block * BLOCK_BYTES, this.#sequence + (block >> 1));
      counters[(block + 1) * BLOCK_BYTES - 1] = 1 + (block & 1);
    }
    // For each record, the first block masks the tag, and the second masks the plaintext.
    const masks = createCipheriv("aes-128-ecb", this.#key, null).update(counters);
    const mask = (at: number) => masks[at] as number;
    const hashOf = (a: number, b: number) =>
      this.#seal(Uint8Array.of(a ^ mask(BLOCK_BYTES), b ^ mask(BLOCK_BYTES + 1)), this.#sequence)
        .subarray(-TAG_BYTES)
        .map((byte, i) => byte ^ mask(i));
    const zero = hashOf(0, 0);
    const byFirst = Buffer.concat(times(256, (a) => hashOf(a, 0)));
    const bySecond = Buffer.concat(times(256, (b) => hashOf(0, b).map((byte, i) => byte ^ (zero[i] as number))));

    const template = this.#seal(Uint8Array.of(0, 0), 0);
    const records = Buffer.alloc(firsts.length * template.length, template);
    for (let n = 0; n < firsts.length; n++) {
      const tagAt = (n + 1) * template.length - TAG_BYTES;
      const maskAt = n * 2 * BLOCK_BYTES;
      const a = (firsts[n] as number) ^ mask(maskAt + BLOCK_BYTES);
      const b = second ^ mask(maskAt + BLOCK_BYTES + 1);
      records[tagAt - 2] = a;
      records[tagAt - 1] = b;
      for (let i = 0; i < TAG_BYTES; i++) {
        const hash = (byFirst[a * TAG_BYTES + i] as number) ^ (bySecond[b * TAG_BYTES + i] as number);
        records[tagAt + i] = hash ^ mask(maskAt + i);
      }
    }
    this.#sequence += firsts.length;
    return records;
  }
}
