/**
 * Converts cipher suite names from Java, which uses the IANA names, to OpenSSL, which has different names for TLS 1.2.
 */
import { createSecureContext, getCiphers } from "node:tls";
import { StoreError } from "./store-error.ts";

/**
 * The default cipher suites, in order of preference. All have forward secrecy and authenticated encryption. CBC suites
 * must be enabled with `ciphersuites`.
 */
export const DEFAULT_CIPHER_SUITES = [
  "TLS_AES_256_GCM_SHA384",
  "TLS_AES_128_GCM_SHA256",
  "TLS_CHACHA20_POLY1305_SHA256",
  ...["ECDSA", "RSA"].flatMap((key) => [
    `TLS_ECDHE_${key}_WITH_AES_128_GCM_SHA256`,
    `TLS_ECDHE_${key}_WITH_AES_256_GCM_SHA384`,
  ]),
];

/** Returns an OpenSSL cipher list. @throws StoreError if a name is unknown */
export function opensslCiphers(names: readonly string[]): string {
  const known = new Set(getCiphers());
  const ciphers = names.map((name) => {
    const cipher = opensslName(name);
    if (known.has(cipher.toLowerCase()) || isAcceptedByOpenssl(cipher)) return cipher;
    throw new StoreError(`"${name}" is not a cipher suite that Node.js supports`, "Remove it, or correct its name.");
  });
  return ciphers.join(":");
}

/**
 * Whether OpenSSL accepts a cipher suite name. This is needed because `getCiphers()` omits some supported suites,
 * depending on the Node.js version. The pattern excludes OpenSSL's group keywords, which have no dash.
 */
function isAcceptedByOpenssl(cipher: string): boolean {
  try {
    return /^\w+(-\w+)+$/.test(cipher) && createSecureContext({ ciphers: cipher }) !== undefined;
  } catch {
    return false;
  }
}

/**
 * Converts TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 to ECDHE-RSA-AES128-GCM-SHA256, for example. TLS 1.3 names are
 * unchanged.
 */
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
