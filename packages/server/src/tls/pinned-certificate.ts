/**
 * Repeats OpenSSL's checks of a client certificate that is itself in the trust store. Node.js reports only the last error
 * of a chain, so "unknown issuer" hides the errors that OpenSSL found in the certificate before.
 */
import type { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { BitString, Boolean as BooleanValue } from "asn1js";
import { decode, elementsOf, hasTag, octetsOf, oidOf } from "./asn1.ts";

/** The extensions that restrict a key's purpose, and the bits of their first byte that allow client authentication. */
const CLIENT_AUTH_BITS: ReadonlyMap<string, number> = new Map([
  ["2.5.29.15", 0x88], // keyUsage: digitalSignature or keyAgreement
  ["2.16.840.1.113730.1.1", 0x80], // nsCertType: client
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

const results = new WeakMap<X509Certificate, boolean>();

/** Whether the key is strong enough, its usage allows client authentication, and no critical extension is unknown. */
export function isUsableClientCertificate(certificate: X509Certificate): boolean {
  const result = results.get(certificate) ?? (hasUsableExtensions(certificate) && !hasWeakKey(certificate));
  results.set(certificate, result);
  return result;
}

function hasUsableExtensions({ raw }: X509Certificate): boolean {
  try {
    const field = elementsOf(elementsOf(decode(raw))[0]).find((candidate) => hasTag(candidate, 3));
    const extensions = field === undefined ? [] : elementsOf(elementsOf(field)[0]).map(elementsOf);
    return extensions.every(([id, ...rest]) => {
      const oid = oidOf(id);
      const allowedBits = CLIENT_AUTH_BITS.get(oid);
      if (allowedBits === undefined) {
        const isCritical = rest[0] instanceof BooleanValue && rest[0].getValue();
        return !isCritical || SUPPORTED_EXTENSIONS.has(oid);
      }
      const usage = decode(octetsOf(rest.at(-1)));
      return usage instanceof BitString && ((usage.valueBlock.valueHexView[0] ?? 0) & allowedBits) !== 0;
    });
  } catch {
    // A malformed certificate is rejected.
    return false;
  }
}

/**
 * Whether OpenSSL considers the certificate's key too small. The minimum key size depends on OpenSSL's security level.
 */
function hasWeakKey(certificate: X509Certificate): boolean {
  try {
    createSecureContext({ cert: certificate.toString() });
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ERR_SSL_EE_KEY_TOO_SMALL";
  }
}
