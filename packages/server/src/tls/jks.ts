/**
 * Reads JKS, Java's proprietary key store format. It was keytool's default until Java 8.
 *
 *   file:  0xFEEDFEED, version, entry count, entries, SHA-1(password, a fixed phrase, all preceding bytes)
 *   entry: 1, alias, date, encrypted key, certificate chain | 2, alias, date, trusted certificate
 *
 * A key is XORed with a stream of SHA-1 digests. Each is the digest of the password and the previous one, starting from
 * a salt.
 */
import { createHash, createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { decode, elementsOf, octetsOf } from "./asn1.ts";
import { KeyStoreError, WRONG_PASSWORD } from "./key-store-error.ts";
import type { StoredEntries, StoredKey } from "./stored-entries.ts";

export const JKS_MAGIC = 0xfeedfeed;
const KEY = 1;
const CERTIFICATE = 2;
const DIGEST_BYTES = 20;
const PHRASE = "Mighty Aphrodite";

/** @throws KeyStoreError */
export function readJks(bytes: Buffer, password: string): StoredEntries {
  const secret = Buffer.from(password, "utf16le").swap16();
  const content = bytes.subarray(0, -DIGEST_BYTES);
  const checksum = sha1(secret, Buffer.from(PHRASE), content);
  // As in Java, the integrity check is skipped if there is no password.
  if (password !== "" && !checksum.equals(bytes.subarray(-DIGEST_BYTES))) throw new KeyStoreError(WRONG_PASSWORD);
  try {
    return readEntries(content, secret);
  } catch (error) {
    if (error instanceof KeyStoreError) throw error;
    throw new KeyStoreError("it is damaged", "", error);
  }
}

function readEntries(content: Buffer, secret: Buffer): StoredEntries {
  let offset = 4;
  const int = (): number => {
    offset += 4;
    return content.readUInt32BE(offset - 4);
  };
  const take = (size: number): Buffer => {
    offset += size;
    if (offset > content.length) throw new KeyStoreError("it is truncated");
    return content.subarray(offset - size, offset);
  };
  const skipText = (): void => void take(content.readUInt16BE(offset) + 2);
  const version = int();
  const certificate = (): X509Certificate => {
    if (version === 2) skipText();
    return new X509Certificate(take(int()));
  };
  const keys: StoredKey[] = [];
  const trusted: X509Certificate[] = [];
  for (let remainingEntries = int(); remainingEntries > 0; remainingEntries--) {
    const kind = int();
    skipText();
    take(8);
    if (kind === CERTIFICATE) {
      trusted.push(certificate());
      continue;
    }
    if (kind !== KEY) throw new KeyStoreError(`it has an entry of unknown type ${kind}`);
    const key = decryptKey(octetsOf(elementsOf(decode(take(int())))[1]), secret);
    const certificates: X509Certificate[] = [];
    for (let chain = int(); chain > 0; chain--) certificates.push(certificate());
    keys.push({ key, certificates });
  }
  return { keys, trusted };
}

function decryptKey(encrypted: Uint8Array, secret: Buffer): KeyObject {
  const plain = Buffer.from(encrypted.subarray(DIGEST_BYTES, -DIGEST_BYTES));
  let digest: Buffer = Buffer.from(encrypted.subarray(0, DIGEST_BYTES));
  for (let at = 0; at < plain.length; at++) {
    if (at % DIGEST_BYTES === 0) digest = sha1(secret, digest);
    plain[at] = (plain[at] as number) ^ (digest[at % DIGEST_BYTES] as number);
  }
  if (!sha1(secret, plain).equals(encrypted.subarray(-DIGEST_BYTES))) {
    const hint = "Set the key's password to that of the store with keytool -keypasswd.";
    throw new KeyStoreError("its key has a different password from the store", hint);
  }
  return createPrivateKey({ key: plain, format: "der", type: "pkcs8" });
}

function sha1(...parts: readonly Uint8Array[]): Buffer {
  const hash = createHash("sha1");
  for (const bytes of parts) hash.update(bytes);
  return hash.digest();
}
