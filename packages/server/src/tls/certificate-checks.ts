/**
 * Checks of a single certificate. They repeat OpenSSL's where Java trusts a certificate and OpenSSL does not: Node.js reports
 * only the last error of a chain, which hides the errors that OpenSSL found before.
 */
import type { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { type AsnType, BitString, Boolean as BooleanValue } from "asn1js";
import { decode, elementsOf, hasTag, octetsOf, oidOf } from "./asn1.ts";

/** The side of a TLS connection that presents a certificate. */
export type Role = "client" | "server";

/** OpenSSL and Java accept Netscape's and Microsoft's Server Gated Cryptography in place of serverAuth. */
const EXTENDED_KEY_USAGES = {
  server: ["1.3.6.1.5.5.7.3.1", "2.16.840.1.113730.4.1", "1.3.6.1.4.1.311.10.3.3"],
  client: ["1.3.6.1.5.5.7.3.2"],
};

const KEY_USAGE = "2.5.29.15";
const DIGITAL_SIGNATURE = 0x80;

/** The extensions that restrict a key's purpose, and the bits of their first byte that allow each role. */
const USAGE_BITS: ReadonlyMap<string, Readonly<Record<Role, number> & { name: string }>> = new Map([
  // digitalSignature, keyAgreement, and keyEncipherment for servers.
  [KEY_USAGE, { name: "keyUsage", client: 0x88, server: 0xa8 }],
  ["2.16.840.1.113730.1.1", { name: "nsCertType", client: 0x80, server: 0x40 }],
]);

/** The other extensions that may be critical. Source: OpenSSL's `X509_supported_extension`. */
const SUPPORTED_EXTENSIONS: ReadonlySet<string> = new Set([
  "2.5.29.17", // subjectAltName
  "2.5.29.19", // basicConstraints
  "2.5.29.30", // nameConstraints
  "2.5.29.31", // cRLDistributionPoints
  "2.5.29.32", // certificatePolicies
  "2.5.29.33", // policyMappings
  "2.5.29.36", // policyConstraints
  "2.5.29.37", // extKeyUsage
  "2.5.29.54", // inhibitAnyPolicy
  "1.3.6.1.5.5.7.48.1.5", // id-pkix-ocsp-nocheck
]);

const SHA1 = "1.3.14.3.2.26";
const RSA_PSS = "1.2.840.113549.1.1.10";

/** The signature algorithms with a broken hash function. */
const WEAK_SIGNATURES: ReadonlyMap<string, string> = new Map([
  ["1.2.840.113549.1.1.2", "MD2"],
  ["1.2.840.113549.1.1.3", "MD4"],
  ["1.2.840.113549.1.1.4", "MD5"],
  ["1.2.840.113549.1.1.5", "SHA-1"], // RSA
  ["1.3.14.3.2.3", "MD5"], // RSA, obsolete identifier
  ["1.3.14.3.2.27", "SHA-1"], // DSA, obsolete identifier
  ["1.3.14.3.2.29", "SHA-1"], // RSA, obsolete identifier
  ["1.2.840.10045.4.1", "SHA-1"], // ECDSA
  ["1.2.840.10040.4.3", "SHA-1"], // DSA
]);

export function isValidAt({ validFrom, validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && nowMs < Date.parse(validTo);
}

/** Returns the subject on one line, for messages. */
export const nameOf = ({ subject }: X509Certificate): string => subject?.replaceAll("\n", ", ") ?? "(no subject)";

/** Whether the extended key usage, if there is one, allows the role. Unlike Java, OpenSSL ignores anyExtendedKeyUsage. */
export function allowsRole({ keyUsage }: X509Certificate, role: Role): boolean {
  return keyUsage?.some((oid) => EXTENDED_KEY_USAGES[role].includes(oid)) ?? true;
}

/** Returns the name of the extension, if any, for which OpenSSL rejects a leaf certificate in this role. */
export function excludingExtension(leaf: X509Certificate, role: Role): string | undefined {
  if (!allowsRole(leaf, role)) return "extendedKeyUsage";
  return [...USAGE_BITS].find(([oid, bits]) => !allowsAnyBit(leaf, oid, bits[role]))?.[1].name;
}

/** Whether the key usage, if there is one, has digitalSignature. Java requires it, except for the obsolete TLS_RSA suites. */
export function allowsSignatures(leaf: X509Certificate): boolean {
  return allowsAnyBit(leaf, KEY_USAGE, DIGITAL_SIGNATURE);
}

/** Whether the extension is absent, or has one of the bits in its first byte. */
function allowsAnyBit(certificate: X509Certificate, oid: string, bits: number): boolean {
  try {
    return extensionsOf(certificate).every((extension) => {
      if (extension.oid !== oid) return true;
      const usage = extension.value();
      return usage instanceof BitString && ((usage.valueBlock.valueHexView[0] ?? 0) & bits) !== 0;
    });
  } catch {
    // A malformed certificate allows nothing.
    return false;
  }
}

/** Whether `issuer` has the issuer's name, may sign certificates, and made the signature. */
export function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Returns the name of the hash function of the certificate's signature if it is broken. */
export function weakHashOf({ raw }: X509Certificate): string | undefined {
  const [id, parameters] = elementsOf(elementsOf(decode(raw))[1]);
  if (oidOf(id) !== RSA_PSS) return WEAK_SIGNATURES.get(oidOf(id));
  const hash = elementsOf(parameters).find((field) => hasTag(field, 0));
  return hash === undefined || oidOf(elementsOf(elementsOf(hash)[0])[0]) === SHA1 ? "SHA-1" : undefined;
}

export interface Extension {
  readonly oid: string;
  readonly isCritical: boolean;
  /** Decodes the value. */
  readonly value: () => AsnType;
}

/** @throws Error if the certificate is malformed */
export function extensionsOf({ raw }: X509Certificate): Extension[] {
  const field = elementsOf(elementsOf(decode(raw))[0]).find((candidate) => hasTag(candidate, 3));
  const extensions = field === undefined ? [] : elementsOf(elementsOf(field)[0]).map(elementsOf);
  return extensions.map(([id, ...rest]) => ({
    oid: oidOf(id),
    isCritical: rest[0] instanceof BooleanValue && rest[0].getValue(),
    value: () => decode(octetsOf(rest.at(-1))),
  }));
}

const results = { client: new WeakMap<X509Certificate, boolean>(), server: new WeakMap<X509Certificate, boolean>() };

/** Whether the key of a leaf certificate is strong enough, its usage allows the role, and no critical extension is unknown. */
export function isUsableCertificate(certificate: X509Certificate, role: Role): boolean {
  const result = results[role].get(certificate) ?? (hasUsableExtensions(certificate, role) && !hasWeakKey(certificate));
  results[role].set(certificate, result);
  return result;
}

/** Whether an extension may be passed over: it is not critical, or OpenSSL knows it. */
export function isSupported({ oid, isCritical }: Extension): boolean {
  return !isCritical || SUPPORTED_EXTENSIONS.has(oid) || USAGE_BITS.has(oid);
}

function hasUsableExtensions(certificate: X509Certificate, role: Role): boolean {
  try {
    return extensionsOf(certificate).every(isSupported) && excludingExtension(certificate, role) === undefined;
  } catch {
    // A malformed certificate is rejected.
    return false;
  }
}

/**
 * Whether OpenSSL considers the certificate's key too small. The minimum key size depends on OpenSSL's security level.
 */
export function hasWeakKey(certificate: X509Certificate): boolean {
  try {
    createSecureContext({ cert: certificate.toString() });
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ERR_SSL_EE_KEY_TOO_SMALL";
  }
}
