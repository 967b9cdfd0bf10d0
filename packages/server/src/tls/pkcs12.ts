/**
 * PKCS12 files (.p12, .pfx; and what keytool calls .jks since Java 9): keys and certificates in bags, the bags in safes,
 * most of them encrypted with the password. (RFC 7292)
 *
 * OpenSSL reads them too, but Node.js offers that only for a key together with its certificate, not for a trust store,
 * and not for the ciphers of older Java.
 */
import { createDecipheriv, createHmac, createPrivateKey, type KeyObject, pbkdf2, X509Certificate } from "node:crypto";
import { promisify } from "node:util";
import { type Der, DerError, integerOf, octetsOf, oidOf, part, partsOf, readDer, Tag } from "./der.ts";
import { Purpose, pkcs12Key } from "./pkcs12-keys.ts";
import { rc2Decrypt } from "./rc2.ts";
import { StoreError, WRONG_PASSWORD } from "./store-error.ts";
import type { StoredEntries } from "./stored-entries.ts";

const PKCS7_ENCRYPTED = "1.2.840.113549.1.7.6";
const BAGS = "1.2.840.113549.1.12.10.1";
const Bag = { key: `${BAGS}.1`, hiddenKey: `${BAGS}.2`, certificate: `${BAGS}.3` } as const;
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

/** Ciphers whose key and start both come from the password. */
const OLD_CIPHERS: Readonly<Record<string, { name: string; keyBytes: number }>> = {
  "1.2.840.113549.1.12.1.3": { name: "des-ede3-cbc", keyBytes: 24 },
  "1.2.840.113549.1.12.1.5": { name: "rc2", keyBytes: 16 },
  "1.2.840.113549.1.12.1.6": { name: "rc2", keyBytes: 5 },
};

/** Of a password's digests; Java's tools have never written more than 100,000. More is damage, and would take minutes. */
const MAX_ITERATIONS = 5_000_000;

const derivePbkdf2 = promisify(pbkdf2);

/** Whether these bytes begin as a PKCS12 file does: a sequence that begins with the version 3. */
export function isPkcs12(bytes: Uint8Array): boolean {
  try {
    const [version] = partsOf(readDer(bytes));
    return version?.tag === Tag.integer && integerOf(version) === 3;
  } catch (error) {
    if (error instanceof DerError) return false;
    throw error;
  }
}

/** @throws StoreError */
export async function readPkcs12(bytes: Uint8Array, password: string): Promise<StoredEntries> {
  try {
    const [, authenticated, mac] = partsOf(readDer(bytes));
    if (authenticated === undefined) throw new DerError("it holds nothing");
    const safes = octetsOf(part(part(authenticated, 1), 0));
    if (mac !== undefined) await checkMac(mac, safes, password);
    const keys: KeyObject[] = [];
    const marked: X509Certificate[] = [];
    const unmarked: X509Certificate[] = [];
    for (const safe of partsOf(readDer(safes))) {
      for (const bag of partsOf(readDer(await openSafe(safe, password)))) {
        const kind = oidOf(part(bag, 0));
        const value = part(part(bag, 1), 0);
        if (kind === Bag.certificate) {
          (isMarkedTrusted(bag) ? marked : unmarked).push(new X509Certificate(octetsOf(part(part(value, 1), 0))));
        } else if (kind === Bag.key || kind === Bag.hiddenKey) keys.push(readKey(value, password));
      }
    }
    // `openssl pkcs12 -export -nokeys` marks nothing. Without keys and marks, the file can only be a list of trust anchors.
    if (keys.length === 0 && marked.length === 0) return { keys: [], trusted: unmarked };
    return { keys: keys.map((key) => ({ key, certificates: unmarked })), trusted: marked };
  } catch (error) {
    if (!(error instanceof DerError)) throw error;
    throw new StoreError(`it is damaged: ${error.message}`, "", error);
  }
}

function isMarkedTrusted(bag: Der): boolean {
  const attributes = partsOf(bag)[2];
  return attributes !== undefined && partsOf(attributes).some((one) => oidOf(part(one, 0)) === TRUSTED_KEY_USAGE);
}

function readKey({ whole }: Der, passphrase: string): KeyObject {
  try {
    return createPrivateKey({ key: Buffer.from(whole), format: "der", type: "pkcs8", passphrase });
  } catch (error) {
    const hint = "Write it anew: keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12.";
    throw new StoreError("its key cannot be decrypted: it has another password, or an old cipher", hint, error);
  }
}

async function checkMac(mac: Der, content: Uint8Array, password: string): Promise<void> {
  const [info, salt, iterations] = partsOf(mac) as [Der, Der, Der | undefined];
  const hash = known(HASHES, oidOf(part(part(info, 0), 0)));
  const expected = octetsOf(part(info, 1));
  const key = await pkcs12Key({
    hash,
    password,
    salt: octetsOf(salt),
    iterations: iterations === undefined ? 1 : iterationsOf(iterations),
    purpose: Purpose.mac,
    size: expected.length,
  });
  if (!createHmac(hash, key).update(content).digest().equals(expected)) throw new StoreError(WRONG_PASSWORD);
}

async function openSafe(safe: Der, password: string): Promise<Uint8Array> {
  const content = part(part(safe, 1), 0);
  if (oidOf(part(safe, 0)) !== PKCS7_ENCRYPTED) return octetsOf(content);
  const [, algorithm, hidden] = partsOf(part(content, 1)) as [Der, Der, Der];
  return decrypt(algorithm, octetsOf(hidden), password);
}

async function decrypt(algorithm: Der, hidden: Uint8Array, password: string): Promise<Uint8Array> {
  const [name, parameters] = partsOf(algorithm) as [Der, Der];
  const oid = oidOf(name);
  const { cipher, key, iv } =
    oid === PBES2 ? await newKey(parameters, password) : await oldKey(known(OLD_CIPHERS, oid), parameters, password);
  try {
    if (cipher === "rc2") return rc2Decrypt(hidden, key, iv);
    const decipher = createDecipheriv(cipher, key, iv);
    return Buffer.concat([decipher.update(hidden), decipher.final()]);
  } catch (error) {
    throw new StoreError(WRONG_PASSWORD, "", error);
  }
}

interface CipherKey {
  readonly cipher: string;
  readonly key: Uint8Array;
  readonly iv: Uint8Array;
}

async function newKey(parameters: Der, password: string): Promise<CipherKey> {
  const [derivation, encryption] = partsOf(parameters) as [Der, Der];
  const [salt, iterations, ...others] = partsOf(part(derivation, 1)) as [Der, Der, ...Der[]];
  const prf = others.find(({ tag }) => tag === Tag.sequence);
  const hash = prf === undefined ? "sha1" : known(HASHES, oidOf(part(prf, 0)));
  const { name, keyBytes } = known(CIPHERS, oidOf(part(encryption, 0)));
  const key = await derivePbkdf2(password, octetsOf(salt), iterationsOf(iterations), keyBytes, hash);
  return { cipher: name, key, iv: octetsOf(part(encryption, 1)) };
}

async function oldKey(
  { name, keyBytes }: { name: string; keyBytes: number },
  parameters: Der,
  password: string,
): Promise<CipherKey> {
  const salt = octetsOf(part(parameters, 0));
  const common = { hash: "sha1", password, salt, iterations: iterationsOf(part(parameters, 1)) };
  const key = await pkcs12Key({ ...common, purpose: Purpose.encryption, size: keyBytes });
  const iv = await pkcs12Key({ ...common, purpose: Purpose.iv, size: 8 });
  return { cipher: name, key, iv };
}

function iterationsOf(value: Der): number {
  const iterations = integerOf(value);
  if (iterations > 0 && iterations <= MAX_ITERATIONS) return iterations;
  throw new DerError(`it asks for ${iterations} digests of its password`);
}

function known<T>(table: Readonly<Record<string, T>>, oid: string): T {
  const found = table[oid];
  if (found !== undefined) return found;
  const hint = "Write it anew: keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12.";
  throw new StoreError(`it uses an algorithm that this server does not know (${oid})`, hint);
}
