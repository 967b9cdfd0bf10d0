import type { X509Certificate } from "node:crypto";
import { errorMessage } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";
import type { Chain } from "./client-certificate.ts";
import type { OcspQuery, OcspStatus } from "./ocsp.ts";

export interface RevocationCheckerOptions {
  /** If undefined, the responder URL in each certificate is used. */
  readonly responderUrl: string | undefined;
  readonly clock: Pick<Clock, "wallMs">;
  /** Returns the current certificates of the trust store. */
  trusted(): readonly X509Certificate[];
}

/** The timeout of an OCSP request, during which the handshake waits. */
const REQUEST_TIMEOUT_MS = 4_000;
/**
 * The maximum size of an OCSP response. Real responses have a few kilobytes. A response is decoded before its signature
 * is verified, and asn1js needs quadratic time for a long OID: a forged response of 64 KiB would block the event loop
 * for half a second.
 */
const MAX_RESPONSE_BYTES = 16 * 1024;
/**
 * The maximum time that a status is cached, regardless of its nextUpdate. It bounds how long a revocation goes
 * unnoticed.
 */
const MAX_CACHE_AGE_MS = 5 * 60 * 1000;
const MAX_CACHE_ENTRIES = 10_000;
/** The maximum number of certificates in a chain. No legitimate chain is that long. */
const MAX_CHAIN = 8;

interface CacheEntry {
  untilMs: number;
  readonly isRevoked: Promise<boolean>;
}

/**
 * Checks certificates for revocation with OCSP, and caches the results. The check fails closed: otherwise an attacker
 * would only need to block the responder. As in Java, it covers the peer's certificate and every intermediate CA below
 * the trust anchor.
 */
export class RevocationChecker {
  readonly #options: RevocationCheckerOptions;
  /** Statuses by certificate fingerprint, oldest first. */
  readonly #cache = new Map<string, CacheEntry>();

  constructor(options: RevocationCheckerOptions) {
    this.#options = options;
  }

  /** Returns the reason to reject the chain, or null if no certificate in it is revoked. */
  async problemOf([leaf, ...presented]: Chain): Promise<string | null> {
    try {
      const trusted = this.#options.trusted();
      const isTrusted = (candidate: X509Certificate) =>
        isIssuedBy(candidate, candidate) ||
        trusted.some(({ fingerprint256 }) => fingerprint256 === candidate.fingerprint256);
      let certificate = leaf;
      for (let length = 0; !isTrusted(certificate); length++) {
        if (length === MAX_CHAIN) throw new Error(`its chain has more than ${MAX_CHAIN} certificates`);
        const issuer = issuerOf(certificate, [...trusted, ...presented]);
        if (await this.#isRevoked({ certificate, issuer }))
          return `its certificate was revoked (${certificate.subject})`;
        certificate = issuer;
      }
      return null;
    } catch (error) {
      const reason = errorMessage(error);
      return `the OCSP check of its certificate failed: ${reason}`;
    }
  }

  #isRevoked(query: OcspQuery): Promise<boolean> {
    const { fingerprint256: name } = query.certificate;
    const cached = this.#cache.get(name);
    if (cached !== undefined && cached.untilMs > this.#options.clock.wallMs()) return cached.isRevoked;
    this.#cache.delete(name);
    const [oldest] = this.#cache.keys();
    if (oldest !== undefined && this.#cache.size >= MAX_CACHE_ENTRIES) this.#cache.delete(oldest);
    const status = this.#fetchStatus(query);
    // Concurrent checks of the same certificate share one request.
    const entry: CacheEntry = {
      untilMs: Number.POSITIVE_INFINITY,
      isRevoked: status.then((candidate) => candidate.isRevoked),
    };
    this.#cache.set(name, entry);
    status.then(
      ({ untilMs }) => (entry.untilMs = Math.min(untilMs, this.#options.clock.wallMs() + MAX_CACHE_AGE_MS)),
      () => (entry.untilMs = 0),
    );
    return entry.isRevoked;
  }

  async #fetchStatus(query: OcspQuery): Promise<OcspStatus> {
    const { clock, responderUrl } = this.#options;
    const url = responderUrl ?? responderIn(query.certificate);
    const { encodeOcspRequest, verifyOcspResponse } = await import("./ocsp.ts");
    return verifyOcspResponse(await post(url, encodeOcspRequest(query)), query, clock.wallMs());
  }
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

function issuerOf(certificate: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate {
  const issuer = candidates.find((candidate) => isIssuedBy(certificate, candidate));
  if (issuer === undefined) throw new Error(`the certificate of ${certificate.issuer} is missing`);
  return issuer;
}

function responderIn({ infoAccess }: X509Certificate): string {
  const url = /^OCSP - URI:"?(https?:[^\s"]+)/m.exec(infoAccess ?? "")?.[1];
  if (url === undefined) throw new Error("the certificate has no responder URL; set ssl.ocsp.responderUrl");
  return url;
}

async function post(url: string, query: Uint8Array): Promise<Uint8Array> {
  const headers = { "content-type": "application/ocsp-request" };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch(url, { method: "POST", body: query, headers, signal, redirect: "error" }).catch(
    (error: Error) => {
      throw new Error(`${url} did not respond (${(error.cause instanceof Error ? error.cause : error).message})`);
    },
  );
  if (!response.ok || response.body === null) throw new Error(`${url} responded with HTTP status ${response.status}`);
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of response.body) {
    size += chunk.length;
    if (size > MAX_RESPONSE_BYTES) throw new Error(`the response is larger than ${MAX_RESPONSE_BYTES} bytes (${url})`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
