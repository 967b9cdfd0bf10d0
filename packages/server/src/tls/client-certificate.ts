/**
 * What the other end has shown of itself in a TLS handshake that is through, and whether that is enough.
 *
 * Nothing here calls `getPeerX509Certificate`: in Node.js 20 it leaks a certificate of each chain, a stranger's too.
 */
import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import type { PeerCertificate } from "@vivarium/core/runtime";
import { certificateNames } from "./certificate-names.ts";

/** Its own certificate, and those behind it. */
export type Chain = readonly [X509Certificate, ...X509Certificate[]];

/** Node.js answers with an empty object where there is none, and with null when the socket is gone. */
const shownBy = (secured: TLSSocket): Uint8Array | undefined => secured.getPeerCertificate()?.raw;

/** Whose certificate it is; null: it has shown none. */
export function certificateOf(secured: TLSSocket): PeerCertificate | null {
  const shown = shownBy(secured);
  return shown === undefined ? null : certificateNames(shown);
}

/** Null: it has shown none. */
export function chainOf(secured: TLSSocket): Chain | null {
  const links = new Set<DetailedPeerCertificate>();
  // An authority is its own issuer.
  for (let link = secured.getPeerCertificate(true); link?.raw && !links.has(link); link = link.issuerCertificate) {
    links.add(link);
  }
  const [own, ...others] = [...links].map(({ raw }) => new X509Certificate(raw));
  return own === undefined ? null : [own, ...others];
}

/**
 * Why a client's certificate is not good enough; null when it is.
 * @param neededBy the setting that asks for one; null: it may do without
 */
export function distrust(secured: TLSSocket, neededBy: string | null): string | null {
  // Node.js judges for its own servers only; a socket that stands alone has to be asked, in a way without types.
  const { ssl } = secured as unknown as { ssl: { verifyError(): (Error & { code?: string }) | null } };
  const error = ssl.verifyError();
  // That is also its word for no certificate at all. What strangers show is not decoded.
  const mayHaveNone = error === null || error.code === "UNABLE_TO_GET_ISSUER_CERT";
  if (mayHaveNone && shownBy(secured) === undefined) {
    return neededBy === null ? null : `it showed no certificate, and ${neededBy} asks for one`;
  }
  return error === null ? null : `its certificate is not trusted: ${error.message}`;
}
