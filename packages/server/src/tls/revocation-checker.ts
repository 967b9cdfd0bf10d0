import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { rootCertificates } from "node:tls";
import { errorMessage } from "@vivarium/core/base";
import { type Clock, sharedLookup } from "@vivarium/core/runtime";
import { isSameAuthority, verifiedPaths } from "./certificate-path.ts";
import type { Chain } from "./client-certificate.ts";
import type { MemberStatuses } from "./member-statuses.ts";
import type { OcspQuery, OcspStatus } from "./ocsp.ts";

export interface RevocationCheckerOptions {
  /** If undefined, the responder URL in each certificate is used. */
  readonly responderUrl: string | undefined;
  readonly clock: Pick<Clock, "wallMs">;
  /** Returns the current certificates of the trust store, or none if the public CAs are trusted instead. */
  trusted(): readonly X509Certificate[];
  /** On the quorum and election ports, the statuses that are refreshed in the background. */
  readonly members?: MemberStatuses | undefined;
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

interface CacheEntry {
  untilMs: number;
  readonly isRevoked: Promise<boolean>;
}

/**
 * Checks certificates for revocation with OCSP, and caches the results. The check fails closed: otherwise an attacker
 * would only need to block the responder. As in Java, it covers the peer's certificate and every intermediate CA below
 * the trust anchor. A cross-signed CA has several paths to the trust store, and all of them are checked.
 */
export class RevocationChecker {
  readonly #options: RevocationCheckerOptions;
  /** Statuses by the fingerprints of the certificate and its issuer, oldest first. */
  readonly #cache = new Map<string, CacheEntry>();

  constructor(options: RevocationCheckerOptions) {
    this.#options = options;
  }

  /** Returns the reason to reject the chain, or null if no certificate in it is revoked. */
  async problemOf(chain: Chain): Promise<string | null> {
    try {
      const trusted = this.#options.trusted();
      const anchors = trusted.length > 0 ? trusted : await publicAuthorities();
      const queries = new Map<string, OcspQuery>();
      const paths = verifiedPaths(chain, { anchors, nowMs: this.#options.clock.wallMs() });
      const usedAnchors = paths.flatMap((path) => path.slice(-1));
      // A cross-signed root often names no responder. It needs none if the root is an anchor itself.
      const isExempt = (ca: X509Certificate) =>
        this.#responderOf(ca) === undefined && usedAnchors.some((anchor) => isSameAuthority(ca, anchor));
      for (const path of paths) {
        // From the anchor downwards, so that no request goes to a URL that a revoked CA has signed.
        path.reduceRight((issuer, certificate) => {
          if (certificate !== path[0] && isExempt(certificate)) return certificate;
          queries.set(`${certificate.fingerprint256} ${issuer.fingerprint256}`, { certificate, issuer });
          return certificate;
        });
      }
      for (const [name, query] of queries) {
        if (await this.#isRevoked(name, query)) return `its certificate was revoked (${query.certificate.subject})`;
      }
      return null;
    } catch (error) {
      const reason = errorMessage(error);
      return `the OCSP check of its certificate failed: ${reason}`;
    }
  }

  #isRevoked(name: string, query: OcspQuery): boolean | Promise<boolean> {
    const { members } = this.#options;
    if (members !== undefined) return members.isRevoked(name, query.certificate, () => this.#fetchStatus(query));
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
    const { clock } = this.#options;
    const url = this.#responderOf(query.certificate);
    if (url === undefined) throw new Error("the certificate has no responder URL; set ssl.ocsp.responderUrl");
    const { encodeOcspRequest, verifyOcspResponse } = await import("./ocsp.ts");
    return verifyOcspResponse(await post(url, encodeOcspRequest(query)), query, clock.wallMs());
  }

  #responderOf({ infoAccess }: X509Certificate): string | undefined {
    return this.#options.responderUrl ?? /^OCSP - URI:"?(https?:[^\s"]+)/m.exec(infoAccess ?? "")?.[1];
  }
}

let publicCertificates: Promise<X509Certificate[]> | undefined;

/** Returns the CAs that Node.js trusts by default: its own list, and those of NODE_EXTRA_CA_CERTS. */
function publicAuthorities(): Promise<X509Certificate[]> {
  // Like Node.js, this continues without a file that cannot be read.
  publicCertificates ??= readFile(process.env["NODE_EXTRA_CA_CERTS"] ?? "", "latin1")
    .catch(() => "")
    // regex-exception: the operator supplies the file.
    .then((text) => text.match(/-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----/gs) ?? [])
    .then((extra) => [...rootCertificates, ...extra].map((pem) => new X509Certificate(pem)));
  return publicCertificates;
}

/**
 * Sends a request, and follows no redirect. `fetch` is avoided because it starts a DNS lookup for each request. Node.js runs
 * only two at a time, so during a DNS outage they would queue up in front of the lookups of other members.
 */
async function post(url: string, query: Uint8Array): Promise<Uint8Array> {
  const { request } = url.toLowerCase().startsWith("https:") ? await import("node:https") : await import("node:http");
  const headers = { "content-type": "application/ocsp-request" };
  const options = { method: "POST", headers, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS), lookup: sharedLookup };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    // A new connection for each request, because the responder may close an idle one just as it is used again.
    request(url, { ...options, agent: false }, resolve)
      .on("error", (error) => reject(new Error(`${url} did not respond (${errorMessage(error.cause ?? error)})`)))
      .end(query);
  });
  const { statusCode = 0 } = response;
  if (statusCode >= 300) {
    response.destroy();
    const hint = statusCode < 400 ? ", and redirects are not followed" : "";
    throw new Error(`${url} responded with HTTP status ${statusCode}${hint}`);
  }
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > MAX_RESPONSE_BYTES) throw new Error(`the response is larger than ${MAX_RESPONSE_BYTES} bytes (${url})`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
