/**
 * Java's own key store format, JKS: keytool's until Java 8, and read by all later ones.
 *
 *   0xFEEDFEED, version, count, entries, SHA-1 of the password, a phrase and all that stands before
 *   entry: 1 key: alias, date, the key (hidden by its password), its certificates; 2 certificate: alias, date, it
 *
 * A key is hidden by a stream of SHA-1 digests, each of the password and the digest before, the first of a salt.
 */
import { createHash, createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { octetsOf, part, readDer } from "./der.ts";
import { StoreError, WRONG_PASSWORD } from "./store-error.ts";
import type { StoredEntries, StoredKey } from "./stored-entries.ts";

export const JKS_MAGIC = 0xfeedfeed;
const KEY = 1;
const CERTIFICATE = 2;
const DIGEST_BYTES = 20;
const PHRASE = "Mighty Aphrodite";

/** @throws StoreError */
export function readJks(bytes: Buffer, password: string): StoredEntries {
  const secret = Buffer.from(password, "utf16le").swap16();
  const content = bytes.subarray(0, -DIGEST_BYTES);
  const seal = sha1(secret, Buffer.from(PHRASE), content);
  // Without a password Java reads certificates unchecked.
  if (password !== "" && !seal.equals(bytes.subarray(-DIGEST_BYTES))) throw new StoreError(WRONG_PASSWORD);
  try {
    return readEntries(content, secret);
  } catch (error) {
    if (error instanceof StoreError) throw error;
    throw new StoreError("it is damaged", "", error);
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
    if (offset > content.length) throw new StoreError("it ends too early");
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
  for (let left = int(); left > 0; left--) {
    const kind = int();
    skipText();
    take(8);
    if (kind === CERTIFICATE) {
      trusted.push(certificate());
      continue;
    }
    if (kind !== KEY) throw new StoreError(`it has an entry of the unknown kind ${kind}`);
    const key = reveal(octetsOf(part(readDer(take(int())), 1)), secret);
    const certificates: X509Certificate[] = [];
    for (let chain = int(); chain > 0; chain--) certificates.push(certificate());
    keys.push({ key, certificates });
  }
  return { keys, trusted };
}

function reveal(hidden: Uint8Array, secret: Buffer): KeyObject {
  const plain = Buffer.from(hidden.subarray(DIGEST_BYTES, -DIGEST_BYTES));
  let digest: Buffer = Buffer.from(hidden.subarray(0, DIGEST_BYTES));
  for (let at = 0; at < plain.length; at++) {
    if (at % DIGEST_BYTES === 0) digest = sha1(secret, digest);
    plain[at] = (plain[at] as number) ^ (digest[at % DIGEST_BYTES] as number);
  }
  if (!sha1(secret, plain).equals(hidden.subarray(-DIGEST_BYTES))) {
    const hint = "Give the key the password of its store: keytool -keypasswd.";
    throw new StoreError("its key has another password than the store", hint);
  }
  return createPrivateKey({ key: plain, format: "der", type: "pkcs8" });
}

function sha1(...parts: readonly Uint8Array[]): Buffer {
  const hash = createHash("sha1");
  for (const bytes of parts) hash.update(bytes);
  return hash.digest();
}
