/**
 * Builds and validates certification paths (RFC 5280, section 6). Node.js neither reveals the path that OpenSSL verified, nor
 * can it make OpenSSL verify a chain again outside a handshake. Two callers need paths:
 *
 * - OCSP checks the certificates on them.
 * - A replacement CA often has the name of its predecessor. If a certificate has no authority key identifier, OpenSSL tries
 *   only the first CA of that name, while Java tries each. `isValidPath` runs after OpenSSL has failed in that way.
 */
import type { X509Certificate } from "node:crypto";
import { Integer } from "asn1js";
import { decode, elementsOf } from "./asn1.ts";
import {
  allowsRole,
  extensionsOf,
  hasWeakKey,
  isSupported,
  isUsableCertificate,
  isValidAt,
  type Role,
  weakHashOf,
} from "./certificate-checks.ts";

const BASIC_CONSTRAINTS = "2.5.29.19";
/** nameConstraints, policyConstraints and inhibitAnyPolicy. */
const CONSTRAINTS = ["2.5.29.30", "2.5.29.36", "2.5.29.54"];
/** The maximum number of certificates below the anchor. */
const MAX_PATH_LENGTH = 8;
/** These two limit the work that one handshake can cause. Certificates that share a name and key multiply the paths. */
const MAX_CHAIN_LENGTH = 32;
const MAX_SIGNATURES = 100;

/** Returns the certificates whose subject occurs more than once. */
export function namesakesIn(trusted: readonly X509Certificate[]): X509Certificate[] {
  const counts = new Map<string, number>();
  for (const { subject } of trusted) counts.set(subject, (counts.get(subject) ?? 0) + 1);
  return trusted.filter(({ subject }) => counts.get(subject) !== 1);
}

export interface PathOptions {
  readonly anchors: readonly X509Certificate[];
  readonly role: Role;
  readonly nowMs: number;
}

type Certificates = readonly [X509Certificate, ...X509Certificate[]];

/**
 * Whether `chain`, which begins with the peer's certificate, contains a valid path to one of the anchors. A path with name or
 * policy constraints is rejected, because they are not evaluated.
 */
export function isValidPath(chain: Certificates, options: PathOptions): boolean {
  try {
    return signedPaths(chain, options.anchors).some((path) => meetsRules(path, options));
  } catch {
    // A malformed certificate is rejected, and so is a chain that exceeds a limit.
    return false;
  }
}

/**
 * Returns the unexpired paths of a chain that has passed the TLS handshake. Each begins with the peer's certificate and ends
 * with an anchor.
 *
 * Node.js reports only the first issuer of each certificate, so a peer can put a decoy in front of the revoked CA through
 * which OpenSSL verified it. One of the paths must therefore be valid without the certificates that were left out.
 *
 * @throws Error if none is, or if the chain exceeds a limit
 */
export function verifiedPaths(chain: Certificates, { anchors, nowMs }: Omit<PathOptions, "role">): Certificates[] {
  const paths = signedPaths(chain, anchors).filter((path) => path.every((each) => isValidAt(each, nowMs)));
  // OpenSSL takes the first unexpired issuer of each certificate, so it has validated a path that skips nothing.
  const skipsNothing = (path: Certificates) => path.slice(0, -1).every((each, depth) => each === chain[depth]);
  const isValid = (path: Certificates): boolean => {
    const roles = (["client", "server"] as const).filter((role) => meetsRules([path[0]], { anchors, role, nowMs }));
    return roles.length > 0 && roles.every((role) => meetsRules(path, { anchors, role, nowMs }));
  };
  if (paths.some(skipsNothing) || paths.some(isValid)) return paths;
  throw new Error("its chain has no valid path to the trust store; remove expired and unrelated certificates from it");
}

/**
 * Returns every path from the peer's certificate to an anchor in which each certificate has signed the one before it.
 *
 * Anyone can send a certificate, so the search starts at the anchors: it uses no key that a trusted CA has not certified. Only
 * OpenSSL reads the peer's certificates here, because asn1js needs seconds for a very long OID.
 *
 * @throws Error if the chain exceeds a limit, because a partial result could omit a revoked certificate
 */
function signedPaths(chain: Certificates, anchors: readonly X509Certificate[]): Certificates[] {
  const [leaf, ...presented] = chain;
  const isAnchor = (certificate: X509Certificate) => anchors.some(({ raw }) => raw.equals(certificate.raw));
  if (isAnchor(leaf)) return [[leaf]];
  if (chain.length > MAX_CHAIN_LENGTH) throw new Error(`its chain has more than ${MAX_CHAIN_LENGTH} certificates`);
  const candidates = [leaf, ...presented.filter((certificate) => certificate.ca && !isAnchor(certificate))];
  const paths: Certificates[] = [];
  const partialPaths = anchors.map((anchor): Certificates => [anchor]);
  let signatureCount = 0;
  // The loop also visits the paths that it appends.
  for (const path of partialPaths) {
    const [issuer] = path;
    for (const certificate of candidates) {
      if (!certificate.checkIssued(issuer) || (certificate !== leaf && formsLoop(certificate, path))) continue;
      if (++signatureCount > MAX_SIGNATURES) throw new Error(`its paths have more than ${MAX_SIGNATURES} signatures`);
      if (!certificate.verify(issuer.publicKey) || !isAuthority(issuer)) continue;
      if (path.length > MAX_PATH_LENGTH) throw new Error(`its path has more than ${MAX_PATH_LENGTH} certificates`);
      (certificate === leaf ? paths : partialPaths).push([certificate, ...path]);
    }
  }
  return paths;
}

/** Whether the path already has a certificate with this name and key (RFC 4158, section 2.4.2). */
function formsLoop(ca: X509Certificate, path: Certificates): boolean {
  return path.some((other) => isSameAuthority(ca, other));
}

/** Whether two certificates have the same name and key. */
export function isSameAuthority(one: X509Certificate, other: X509Certificate): boolean {
  return one.subject === other.subject && one.publicKey.equals(other.publicKey);
}

/** Whether a certificate is marked as a CA, or is an old root CA that has no such mark. A trusted leaf is neither. */
function isAuthority(issuer: X509Certificate): boolean {
  return (
    issuer.ca || (issuer.checkIssued(issuer) && !extensionsOf(issuer).some(({ oid }) => oid === BASIC_CONSTRAINTS))
  );
}

function meetsRules(path: Certificates, { role, nowMs }: PathOptions): boolean {
  const [leaf, ...issuers] = path;
  return (
    path.every((certificate) => isValidAt(certificate, nowMs) && allowsRole(certificate, role)) &&
    // The anchor's own signature is irrelevant.
    path.slice(0, -1).every((certificate) => weakHashOf(certificate) === undefined) &&
    issuers.every(mayIssue) &&
    isUsableCertificate(leaf, role)
  );
}

function mayIssue(ca: X509Certificate, intermediatesBelow: number): boolean {
  // A version 1 root certificate has no extensions, and so cannot be marked as a CA.
  const isCa = ca.ca || (isVersion1(ca) && ca.checkIssued(ca));
  if (!isCa || hasWeakKey(ca)) return false;
  return extensionsOf(ca).every((extension) => {
    if (extension.oid !== BASIC_CONSTRAINTS) return isSupported(extension) && !CONSTRAINTS.includes(extension.oid);
    const maxLength = elementsOf(extension.value()).find((field) => field instanceof Integer);
    return maxLength === undefined || intermediatesBelow <= maxLength.toBigInt();
  });
}

/** Later versions begin with an explicit version field. */
const isVersion1 = ({ raw }: X509Certificate) => elementsOf(elementsOf(decode(raw))[0])[0] instanceof Integer;
