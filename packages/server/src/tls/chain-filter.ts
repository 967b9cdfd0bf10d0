import { type CipherCCMTypes, createDecipheriv, createHmac } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { chainCostProblem, type HandshakeLimit } from "./chain-cost.ts";
import { DATA_RECORD, HANDSHAKE_RECORD, RECORD_HEADER_BYTES } from "./tls-records.ts";

const MessageType = { clientHello: 1, certificate: 11 } as const;
/** A message's header has its type, and three bytes for the length. */
const MESSAGE_HEADER_BYTES = 4;
const NONCE_BYTES = 12;
const NO_BYTES: Buffer = Buffer.alloc(0);

/** The cipher suites of TLS 1.3 (RFC 8446, appendix B.4). */
const SUITES: Readonly<Record<string, { cipher: string; keyBytes: number; tagBytes: number; hash: string }>> = {
  TLS_AES_128_GCM_SHA256: { cipher: "aes-128-gcm", keyBytes: 16, tagBytes: 16, hash: "sha256" },
  TLS_AES_256_GCM_SHA384: { cipher: "aes-256-gcm", keyBytes: 32, tagBytes: 16, hash: "sha384" },
  TLS_CHACHA20_POLY1305_SHA256: { cipher: "chacha20-poly1305", keyBytes: 32, tagBytes: 16, hash: "sha256" },
  TLS_AES_128_CCM_SHA256: { cipher: "aes-128-ccm", keyBytes: 16, tagBytes: 16, hash: "sha256" },
  TLS_AES_128_CCM_8_SHA256: { cipher: "aes-128-ccm", keyBytes: 16, tagBytes: 8, hash: "sha256" },
};

const CANNOT_DECRYPT = "a record of its TLS handshake cannot be decrypted";
const MALFORMED = "it did not answer the request for a certificate with a valid Certificate message";

/** Returns the plaintext of the client's next record, or null if the record is not authentic. */
type Decrypt = (record: Buffer) => Buffer | null;

/**
 * Reads a client's handshake ahead of OpenSSL, to refuse a certificate chain that would block the event loop. Node.js has
 * no hook before OpenSSL processes a chain. Use it only if the server requests a certificate.
 *
 *   records ─► decrypt, with TLS 1.3 ─► messages ─► ClientHello, perhaps twice ─► Certificate ─► chainCostProblem
 *
 * It trusts nothing, so OpenSSL still decides who is accepted. It refuses what it cannot follow, such as early data or a
 * compressed chain, because OpenSSL might understand that. The caller limits the size of the input.
 */
export class ChainFilter {
  /** The start of an incomplete record. */
  #records = NO_BYTES;
  /** The start of an incomplete message. */
  #messages = NO_BYTES;
  #decrypt: Decrypt | null = null;
  #hasPassed = false;
  readonly #limit: HandshakeLimit;

  constructor(limit: HandshakeLimit) {
    this.#limit = limit;
  }

  get hasPassed(): boolean {
    return this.#hasPassed;
  }

  /** Accepts a "keylog" event. One has the key of the client's records, once OpenSSL has read a ClientHello of TLS 1.3. */
  readKeyLog(line: Buffer, secured: Pick<TLSSocket, "getCipher">): void {
    const [label, , secret = ""] = line.toString().trim().split(" ");
    if (label !== "CLIENT_HANDSHAKE_TRAFFIC_SECRET") return;
    this.#decrypt = decryptionFor(secured.getCipher().standardName, Buffer.from(secret, "hex"));
  }

  /** Reads the next bytes of the client, which are borrowed. Returns the reason why OpenSSL must not get them, or null. */
  problemOf(bytes: Uint8Array): string | null {
    if (this.#hasPassed) return null;
    this.#records = Buffer.concat([this.#records, bytes]);
    while (this.#records.length >= RECORD_HEADER_BYTES) {
      const end = RECORD_HEADER_BYTES + this.#records.readUInt16BE(RECORD_HEADER_BYTES - 2);
      if (end > this.#records.length) break;
      const record = this.#records.subarray(0, end);
      this.#records = this.#records.subarray(end);
      const problem = this.#readRecord(record);
      if (problem !== null) return problem;
    }
    return null;
  }

  #readRecord(record: Buffer): string | null {
    if (record[0] === HANDSHAKE_RECORD) return this.#readMessages(record.subarray(RECORD_HEADER_BYTES));
    if (record[0] !== DATA_RECORD) return null;
    const plaintext = this.#decrypt?.(record) ?? null;
    if (plaintext === null) return CANNOT_DECRYPT;
    // The real type follows the content, and may be padded with zeros (RFC 8446, section 5.2).
    const typeOffset = plaintext.findLastIndex((byte) => byte !== 0);
    return plaintext[typeOffset] === HANDSHAKE_RECORD ? this.#readMessages(plaintext.subarray(0, typeOffset)) : null;
  }

  #readMessages(content: Buffer): string | null {
    this.#messages = Buffer.concat([this.#messages, content]);
    while (this.#messages.length >= MESSAGE_HEADER_BYTES) {
      const type = this.#messages[0];
      if (type !== MessageType.clientHello && type !== MessageType.certificate) return MALFORMED;
      const end = MESSAGE_HEADER_BYTES + this.#messages.readUIntBE(1, 3);
      if (end > this.#messages.length) break;
      if (type === MessageType.certificate) return this.#check(this.#messages.subarray(MESSAGE_HEADER_BYTES, end));
      this.#messages = this.#messages.subarray(end);
    }
    return null;
  }

  #check(message: Buffer): string | null {
    const chain = certificatesIn(message, { isTls13: this.#decrypt !== null });
    const problem = chain === null ? MALFORMED : chainCostProblem(chain, this.#limit);
    this.#hasPassed = problem === null;
    this.#decrypt = null;
    this.#records = NO_BYTES;
    this.#messages = NO_BYTES;
    return problem;
  }
}

/** Decodes a Certificate message (RFC 5246, section 7.4.2; RFC 8446, section 4.4.2). Returns null if it is malformed. */
function certificatesIn(message: Buffer, { isTls13 }: { isTls13: boolean }): Buffer[] | null {
  const certificates: Buffer[] = [];
  // TLS 1.3 adds a context before the list, which is empty during a handshake, and extensions after each certificate.
  if (isTls13 && message[0] !== 0) return null;
  let offset = isTls13 ? 4 : 3;
  while (offset + 3 <= message.length) {
    const end = offset + 3 + message.readUIntBE(offset, 3);
    certificates.push(message.subarray(offset + 3, end));
    if (isTls13 && end + 2 > message.length) return null;
    offset = isTls13 ? end + 2 + message.readUInt16BE(end) : end;
  }
  return offset === message.length ? certificates : null;
}

/** Follows RFC 8446, sections 5.2, 5.3 and 7.3. */
function decryptionFor(suiteName: string, secret: Buffer): Decrypt {
  const suite = SUITES[suiteName];
  if (suite === undefined) return () => null;
  const { cipher, keyBytes, tagBytes, hash } = suite;
  // HKDF-Expand-Label, for a result that is no longer than the hash.
  const expand = (label: string, length: number): Buffer => {
    const info = Buffer.from([0, length, label.length, ...Buffer.from(label), 0, 1]);
    return createHmac(hash, secret).update(info).digest().subarray(0, length);
  };
  const key = expand("tls13 key", keyBytes);
  const iv = expand("tls13 iv", NONCE_BYTES);
  let sequence = 0;
  return (record) => {
    const plaintextLength = record.length - RECORD_HEADER_BYTES - tagBytes;
    if (plaintextLength <= 0) return null;
    const nonce = Buffer.from(iv);
    nonce.writeInt32BE(iv.readInt32BE(NONCE_BYTES - 4) ^ sequence++, NONCE_BYTES - 4);
    // The other ciphers accept the calls that CCM needs.
    const decipher = createDecipheriv(cipher as CipherCCMTypes, key, nonce, { authTagLength: tagBytes });
    decipher.setAuthTag(record.subarray(-tagBytes));
    decipher.setAAD(record.subarray(0, RECORD_HEADER_BYTES), { plaintextLength });
    const plaintext = decipher.update(record.subarray(RECORD_HEADER_BYTES, -tagBytes));
    try {
      decipher.final();
      return plaintext;
    } catch {
      return null;
    }
  };
}
