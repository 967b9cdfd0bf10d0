/**
 * Keeps cycles out of the trust store. When Node.js reads a peer's chain, it follows issuers through the trust store until it
 * reaches a root CA. If two CAs have signed each other, it never returns, so any peer could hang the process.
 */
import type { X509Certificate } from "node:crypto";
import { isSameAuthority } from "./certificate-path.ts";
import { KeyStoreError } from "./key-store-error.ts";

/**
 * Leaves out each cross-certificate of a cycle that adds no trust, because its CA is also trusted as a root CA.
 *
 * @throws KeyStoreError if a cycle remains
 */
export function withoutIssuerCycles(trusted: readonly X509Certificate[]): X509Certificate[] {
  const roots = trusted.filter(isRoot);
  const redundant = certificatesInCycles(trusted).filter((cross) =>
    roots.some((root) => isSameAuthority(root, cross) && Date.parse(root.validTo) >= Date.parse(cross.validTo)),
  );
  const kept = trusted.filter((certificate) => !redundant.includes(certificate));
  const names = certificatesInCycles(kept).map(({ subject }) => subject?.replaceAll("\n", ", "));
  if (names.length === 0) return kept;
  throw new KeyStoreError(
    `the CAs ${names.join(" and ")} have signed each other, which would make Node.js hang`,
    "Replace one of these cross-certificates with the self-signed certificate of the same CA.",
  );
}

const isRoot = (certificate: X509Certificate): boolean => certificate.checkIssued(certificate);

function certificatesInCycles(trusted: readonly X509Certificate[]): X509Certificate[] {
  const intermediates = trusted.filter((certificate) => certificate.ca && !isRoot(certificate));
  const issuersOf = (certificate: X509Certificate) => intermediates.filter((ca) => certificate.checkIssued(ca));
  return intermediates.filter((certificate) => {
    const ancestors = new Set(issuersOf(certificate));
    // The loop also visits the certificates that it adds.
    for (const ancestor of ancestors) {
      for (const issuer of issuersOf(ancestor)) ancestors.add(issuer);
    }
    return ancestors.has(certificate);
  });
}
