/**
 * Reads and verifies the peer's certificate after a TLS handshake.
 *
 * `getPeerX509Certificate` is avoided: in Node.js 20 it leaks memory for every chain, including those of untrusted peers.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { errorMessage } from "@vivarium/core/base";
import type { PeerCertificate } from "@vivarium/core/runtime";
import { certificateNames } from "./certificate-names.ts";
import { isUsableClientCertificate } from "./pinned-certificate.ts";

/** The peer's certificate, followed by its issuers. */
export type Chain = readonly [X509Certificate, ...X509Certificate[]];

const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** OpenSSL's verification errors for a chain that does not end at a trusted CA. */
const UNKNOWN_ISSUER_CODES: ReadonlySet<string> = new Set([
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  "SELF_SIGNED_CERT_IN_CHAIN",
]);

/** Caches the decoded certificate names of each socket, because the HTTP ports need them for every request. */
const namesBySocket = new WeakMap<TLSSocket, PeerCertificate>();

/**
 * Returns the peer's DER certificate, if any. `getPeerCertificate` returns an empty object if there is no certificate,
 * and null if the socket is closed.
 */
const rawCertificateOf = (secured: TLSSocket): Buffer | undefined => secured.getPeerCertificate()?.raw;

/** Returns the names in the peer's certificate, or null if it presented none. @throws Error if they cannot be decoded */
export function certificateOf(secured: TLSSocket): PeerCertificate | null {
  const cached = namesBySocket.get(secured);
  if (cached !== undefined) return cached;
  const raw = rawCertificateOf(secured);
  if (raw === undefined) return null;
  const names = certificateNames(raw);
  namesBySocket.set(secured, names);
  return names;
}

/** Returns the reason why `certificateOf` fails for this socket, or null if it succeeds. */
export function decodingProblem(secured: TLSSocket): string | null {
  try {
    certificateOf(secured);
    return null;
  } catch (error) {
    return `its certificate cannot be decoded: ${errorMessage(error)}`;
  }
}

/** Returns the peer's certificate chain, or null if it presented no certificate. */
export function chainOf(secured: TLSSocket): Chain | null {
  const links = new Set<DetailedPeerCertificate>();
  // A root CA is its own issuer.
  for (let link = secured.getPeerCertificate(true); link?.raw && !links.has(link); link = link.issuerCertificate) {
    links.add(link);
  }
  const [leaf, ...issuers] = [...links].map(({ raw }) => new X509Certificate(raw));
  return leaf === undefined ? null : [leaf, ...issuers];
}

export interface ClientCertificatePolicy {
  /** The name of the setting that requires a certificate, or null if a certificate is optional. */
  readonly requiredBy: string | null;
  /** Certificates that are trusted even if their issuer is not. */
  readonly pinned: readonly X509Certificate[];
}

/** Returns the reason to reject a client of a `tls.Server` with `requestCert`, or null if the client is accepted. */
export function clientCertificateProblem(secured: TLSSocket, policy: ClientCertificatePolicy): string | null {
  const { requiredBy, pinned } = policy;
  const missing = requiredBy === null ? null : `it presented no certificate, but ${requiredBy} requires one`;
  if (secured.authorized) return decodingProblem(secured) ?? (certificateOf(secured) === null ? missing : null);
  // Despite its declared type, this is an OpenSSL error code such as "CERT_HAS_EXPIRED".
  const code = String(secured.authorizationError);
  // Node.js also reports a missing certificate with this code. An untrusted certificate is read only when necessary.
  if (code === "UNABLE_TO_GET_ISSUER_CERT" && rawCertificateOf(secured) === undefined) return missing;
  if (UNKNOWN_ISSUER_CODES.has(code) && isPinned(secured, pinned)) return decodingProblem(secured);
  const reason = code
    .toLowerCase()
    .replaceAll("_", " ")
    .replace(/\bcert\b/, "certificate");
  return `its certificate is not trusted: ${reason}`;
}

/**
 * Whether the client's certificate is itself in the trust store. The handshake has proved that the client holds its key.
 * OpenSSL reports only one error per chain, so the certificate itself is checked again here.
 */
function isPinned(secured: TLSSocket, pinned: readonly X509Certificate[]): boolean {
  const candidates = pinned.filter((certificate) => !certificate.checkIssued(certificate));
  const raw = candidates.length === 0 ? undefined : rawCertificateOf(secured);
  const match = raw && candidates.find((certificate) => certificate.raw.equals(raw));
  return match !== undefined && isValidForClientAuth(match, Date.now()) && isUsableClientCertificate(match);
}

/** Whether a certificate is within its validity period, and its extended key usage (if any) allows client authentication. */
export function isValidForClientAuth({ validFrom, validTo, keyUsage }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && nowMs < Date.parse(validTo) && (keyUsage?.includes(CLIENT_AUTH) ?? true);
}
