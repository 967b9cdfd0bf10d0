/**
 * Keeps cycles out of the trust store. When Node.js reads a peer's chain, it follows issuers through the trust store until it
 * reaches a root CA. If two CAs have signed each other, it never returns, so any peer could hang the process.
 */
import type { X509Certificate } from "node:crypto";
import { allowsRole, isValidAt } from "./certificate-checks.ts";
import { isSameAuthority } from "./certificate-path.ts";
import { KeyStoreError } from "./key-store-error.ts";

/**
 * Leaves out each cross-certificate of a cycle that has expired, or whose CA is also trusted as a root CA.
 *
 * @throws KeyStoreError if a cycle remains, or if no certificate does
 */
export function withoutIssuerCycles(trusted: readonly X509Certificate[], nowMs: number): readonly X509Certificate[] {
  const cyclic = certificatesInCycles(trusted);
  if (cyclic.length === 0) return trusted;
  const roots = trusted.filter((certificate) => isRoot(certificate) && isValidAt(certificate, nowMs));
  const redundant = cyclic.filter(
    (cross) => Date.parse(cross.validTo) < nowMs || roots.some((root) => canReplace(root, cross)),
  );
  const kept = trusted.filter((certificate) => !redundant.includes(certificate));
  // To the callers, an empty list means that the public CAs are trusted.
  const unresolved = kept.length === 0 ? cyclic : certificatesInCycles(kept);
  if (unresolved.length === 0) return kept;
  const names = unresolved.map(({ subject }) => subject?.replaceAll("\n", ", "));
  throw new KeyStoreError(
    `the CAs ${names.join(" and ")} have signed each other, which would make Node.js hang`,
    "Replace one of these cross-certificates with a valid self-signed certificate of the same CA.",
  );
}

const isRoot = (certificate: X509Certificate): boolean => certificate.checkIssued(certificate);

function canReplace(root: X509Certificate, cross: X509Certificate): boolean {
  const roles = (["client", "server"] as const).filter((role) => allowsRole(cross, role));
  return isSameAuthority(root, cross) && roles.every((role) => allowsRole(root, role));
}

/** Whether Node.js can take `issuer` as the next link. Unlike `checkIssued`, it ignores the issuer's key usage. */
function leadsTo(certificate: X509Certificate, issuer: X509Certificate): boolean {
  if (certificate.checkIssued(issuer)) return true;
  return !issuer.ca && certificate.issuer === issuer.subject && issuer.subject !== issuer.issuer;
}

function certificatesInCycles(trusted: readonly X509Certificate[]): X509Certificate[] {
  const issuerNames = new Set(trusted.filter(({ subject, issuer }) => subject !== issuer).map(({ issuer }) => issuer));
  const intermediates = trusted.filter((each) => (each.ca || issuerNames.has(each.subject)) && !isRoot(each));
  const issuersOf = (certificate: X509Certificate) => intermediates.filter((each) => leadsTo(certificate, each));
  return intermediates.filter((certificate) => {
    const ancestors = new Set(issuersOf(certificate));
    // The loop also visits the certificates that it adds.
    for (const ancestor of ancestors) {
      for (const issuer of issuersOf(ancestor)) ancestors.add(issuer);
    }
    return ancestors.has(certificate);
  });
}
