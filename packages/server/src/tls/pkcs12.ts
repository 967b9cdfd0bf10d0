/**
 * Reads PKCS#12 files (RFC 7292): .p12, .pfx, and the ".jks" files that keytool writes since Java 9. Import this file lazily,
 * because it loads pkijs.
 *
 * Node.js can load a PKCS#12 file only as a key with its certificate, not as a trust store, and not with the legacy ciphers
 * of older Java versions. pkijs parses the structure here. Decryption uses node:crypto, because pkijs lacks those ciphers too.
 */
import { createDecipheriv, createHmac, createPrivateKey, type KeyObject, pbkdf2, X509Certificate } from "node:crypto";
import { promisify } from "node:util";
import { errorMessage } from "@vivarium/core/base";
import { type AsnType, Integer } from "asn1js";
import {
  type AlgorithmIdentifier,
  AuthenticatedSafe,
  CertBag,
  ContentInfo,
  EncryptedData,
  type MacData,
  PBES2Params,
  PBKDF2Params,
  PFX,
  PKCS8ShroudedKeyBag,
  PrivateKeyInfo,
  type SafeBag,
  SafeContents,
} from "pkijs";
import { decode, elementsOf, octetsOf } from "./asn1.ts";
import { KeyStoreError, WRONG_PASSWORD } from "./key-store-error.ts";
import { Purpose, pkcs12Key } from "./pkcs12-kdf.ts";
import { rc2Decrypt } from "./rc2.ts";
import type { StoredEntries } from "./stored-entries.ts";

/** The bag attribute with which Java marks its trusted-certificate entries. */
const TRUSTED_KEY_USAGE = "2.16.840.1.113894.746875.1.1";
const PBES2 = "1.2.840.113549.1.5.13";

const HASHES: Readonly<Record<string, string>> = {
  "1.3.14.3.2.26": "sha1",
  "2.16.840.1.101.3.4.2.1": "sha256",
  "2.16.840.1.101.3.4.2.2": "sha384",
  "2.16.840.1.101.3.4.2.3": "sha512",
  "1.2.840.113549.2.7": "sha1",
  "1.2.840.113549.2.9": "sha256",
  "1.2.840.113549.2.10": "sha384",
  "1.2.840.113549.2.11": "sha512",
};

const CIPHERS: Readonly<Record<string, { name: string; keyBytes: number }>> = {
  "1.2.840.113549.3.7": { name: "des-ede3-cbc", keyBytes: 24 },
  "2.16.840.1.101.3.4.1.2": { name: "aes-128-cbc", keyBytes: 16 },
  "2.16.840.1.101.3.4.1.22": { name: "aes-192-cbc", keyBytes: 24 },
  "2.16.840.1.101.3.4.1.42": { name: "aes-256-cbc", keyBytes: 32 },
};

/** The PKCS#12 encryption schemes, which derive both the key and the IV from the password. */
const LEGACY_CIPHERS: Readonly<Record<string, { name: string; keyBytes: number }>> = {
  "1.2.840.113549.1.12.1.3": { name: "des-ede3-cbc", keyBytes: 24 },
  "1.2.840.113549.1.12.1.5": { name: "rc2", keyBytes: 16 },
  "1.2.840.113549.1.12.1.6": { name: "rc2", keyBytes: 5 },
};

/** Java's tools use at most 100,000 iterations. A count above this limit indicates corruption, and would take minutes. */
const MAX_ITERATIONS = 5_000_000;
const CONVERT_HINT = "Convert it: keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12.";

const derivePbkdf2 = promisify(pbkdf2);

/** Whether `bytes` is an ASN.1 SEQUENCE that starts with the PKCS#12 version, 3. */
export function isPkcs12(bytes: Uint8Array): boolean {
  try {
    const [version] = elementsOf(decode(bytes));
    return version instanceof Integer && version.valueBlock.valueDec === 3;
  } catch {
    return false;
  }
}

/** @throws KeyStoreError */
export async function readPkcs12(bytes: Uint8Array, password: string): Promise<StoredEntries> {
  try {
    const keys: KeyObject[] = [];
    const marked: X509Certificate[] = [];
    const unmarked: X509Certificate[] = [];
    for (const { bagValue, bagAttributes = [] } of await readBags(bytes, password)) {
      if (bagValue instanceof CertBag) {
        const isTrusted = bagAttributes.some(({ type }) => type === TRUSTED_KEY_USAGE);
        (isTrusted ? marked : unmarked).push(new X509Certificate(octetsOf(bagValue.certValue)));
      } else if (bagValue instanceof PKCS8ShroudedKeyBag || bagValue instanceof PrivateKeyInfo) {
        keys.push(readKey(bagValue.toSchema().toBER(), password));
      }
    }
    // `openssl pkcs12 -export -nokeys` marks nothing. Without keys and marks, the file can only be a list of trust anchors.
    if (keys.length === 0 && marked.length === 0) return { keys: [], trusted: unmarked };
    return { keys: keys.map((key) => ({ key, certificates: unmarked })), trusted: marked };
  } catch (error) {
    if (error instanceof KeyStoreError) throw error;
    throw new KeyStoreError(`it is damaged: ${errorMessage(error)}`, "", error);
  }
}

/** Verifies the file's MAC, and returns the bags of all its safes. */
async function readBags(bytes: Uint8Array, password: string): Promise<SafeBag[]> {
  const { authSafe, macData } = new PFX({ schema: decode(bytes) });
  const content = octetsOf(authSafe.content);
  if (macData !== undefined) await checkMac(macData, content, password);
  const bags: SafeBag[] = [];
  for (const safe of new AuthenticatedSafe({ schema: decode(content) }).safeContents) {
    const schema = decode(await openSafe(safe, password));
    // pkijs rejects an empty safe.
    if (elementsOf(schema).length > 0) bags.push(...new SafeContents({ schema }).safeBags);
  }
  return bags;
}

function readKey(pkcs8: ArrayBuffer, passphrase: string): KeyObject {
  try {
    return createPrivateKey({ key: Buffer.from(pkcs8), format: "der", type: "pkcs8", passphrase });
  } catch (error) {
    const message = "its key cannot be decrypted: it has a different password, or an unsupported legacy cipher";
    throw new KeyStoreError(message, CONVERT_HINT, error);
  }
}

async function checkMac(
  { mac, macSalt, iterations = 1 }: MacData,
  content: Uint8Array,
  password: string,
): Promise<void> {
  const hash = lookUp(HASHES, mac.digestAlgorithm.algorithmId);
  const expected = octetsOf(mac.digest);
  const key = await pkcs12Key({
    hash,
    password,
    salt: octetsOf(macSalt),
    iterations: checkedIterations(iterations),
    purpose: Purpose.mac,
    size: expected.length,
  });
  if (!createHmac(hash, key).update(content).digest().equals(expected)) throw new KeyStoreError(WRONG_PASSWORD);
}

/** Returns the contents of a safe, decrypted if necessary. */
async function openSafe({ contentType, content }: ContentInfo, password: string): Promise<Uint8Array> {
  if (contentType !== ContentInfo.ENCRYPTED_DATA) return octetsOf(content);
  const { encryptedContentInfo } = new EncryptedData({ schema: content });
  const algorithm = encryptedContentInfo.contentEncryptionAlgorithm;
  const encrypted = new Uint8Array(encryptedContentInfo.getEncryptedContent());
  const { cipher, key, iv } = await (algorithm.algorithmId === PBES2 ? pbes2Key : legacyKey)(algorithm, password);
  try {
    if (cipher === "rc2") return rc2Decrypt(encrypted, key, iv);
    const decipher = createDecipheriv(cipher, key, iv);
    return Buffer.concat([decipher.update(encrypted), decipher.final()]);
  } catch (error) {
    throw new KeyStoreError(WRONG_PASSWORD, "", error);
  }
}

interface CipherKey {
  readonly cipher: string;
  readonly key: Uint8Array;
  readonly iv: Uint8Array;
}

async function pbes2Key({ algorithmParams }: AlgorithmIdentifier, password: string): Promise<CipherKey> {
  const { keyDerivationFunc, encryptionScheme } = new PBES2Params({ schema: algorithmParams });
  const { salt, iterationCount, prf } = new PBKDF2Params({ schema: keyDerivationFunc.algorithmParams });
  const hash = prf === undefined ? "sha1" : lookUp(HASHES, prf.algorithmId);
  const { name, keyBytes } = lookUp(CIPHERS, encryptionScheme.algorithmId);
  const key = await derivePbkdf2(password, octetsOf(salt), checkedIterations(iterationCount), keyBytes, hash);
  return { cipher: name, key, iv: octetsOf(encryptionScheme.algorithmParams) };
}

async function legacyKey({ algorithmId, algorithmParams }: AlgorithmIdentifier, password: string): Promise<CipherKey> {
  const { name, keyBytes } = lookUp(LEGACY_CIPHERS, algorithmId);
  const [salt, count] = elementsOf(algorithmParams as AsnType | undefined);
  const iterations = checkedIterations(count instanceof Integer ? count.valueBlock.valueDec : 0);
  const common = { hash: "sha1", password, salt: octetsOf(salt), iterations };
  const key = await pkcs12Key({ ...common, purpose: Purpose.encryption, size: keyBytes });
  const iv = await pkcs12Key({ ...common, purpose: Purpose.iv, size: 8 });
  return { cipher: name, key, iv };
}

function checkedIterations(iterations: number): number {
  if (iterations > 0 && iterations <= MAX_ITERATIONS) return iterations;
  throw new Error(`its iteration count is ${iterations}; expected 1 to ${MAX_ITERATIONS}`);
}

function lookUp<T>(table: Readonly<Record<string, T>>, oid: string): T {
  const entry = table[oid];
  if (entry !== undefined) return entry;
  throw new KeyStoreError(`it uses an unsupported algorithm (${oid})`, CONVERT_HINT);
}
