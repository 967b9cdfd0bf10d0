/** Cipher suites by the names of Java, which are the official ones, and of OpenSSL, which has its own for TLS 1.2. */
import { createSecureContext, getCiphers } from "node:tls";
import { StoreError } from "./store-error.ts";

/** Best first. All have forward secrecy and authenticated encryption; CBC suites have to be named in `ciphersuites`. */
export const DEFAULT_CIPHER_SUITES = [
  "TLS_AES_256_GCM_SHA384",
  "TLS_AES_128_GCM_SHA256",
  "TLS_CHACHA20_POLY1305_SHA256",
  ...["ECDSA", "RSA"].flatMap((key) => [
    `TLS_ECDHE_${key}_WITH_AES_128_GCM_SHA256`,
    `TLS_ECDHE_${key}_WITH_AES_256_GCM_SHA384`,
  ]),
];

/** The list as OpenSSL takes it. @throws StoreError for a name that nobody knows */
export function opensslCiphers(names: readonly string[]): string {
  const known = new Set(getCiphers());
  const ciphers = names.map((name) => {
    const cipher = opensslName(name);
    if (known.has(cipher.toLowerCase()) || isTaken(cipher)) return cipher;
    throw new StoreError(`"${name}" is not a cipher suite that Node.js has`, "Leave it out, or correct its name.");
  });
  return ciphers.join(":");
}

/** Node.js names only some of the suites that it has; which ones depends on its version. Words for several at once have no dash. */
function isTaken(cipher: string): boolean {
  try {
    return /^\w+(-\w+)+$/.test(cipher) && createSecureContext({ ciphers: cipher }) !== undefined;
  } catch {
    return false;
  }
}

/** TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 is ECDHE-RSA-AES128-GCM-SHA256; names of TLS 1.3 are the same. */
function opensslName(name: string): string {
  const [, exchange, cipher] = /^(?:TLS|SSL)_(.+)_WITH_(.+)$/.exec(name) ?? [];
  if (exchange === undefined || cipher === undefined) return name;
  const short = cipher
    .replace(/AES_(\d+)_/, "AES$1-")
    .replace("CBC_", "")
    .replace("_POLY1305_SHA256", "-POLY1305")
    .replaceAll("_", "-");
  return exchange === "RSA" ? short : `${exchange.replaceAll("_", "-")}-${short}`;
}
