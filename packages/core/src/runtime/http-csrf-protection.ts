/** Defences against cross-site browser requests: CSRF, DNS rebinding and embedding. */
import type { IncomingHttpHeaders } from "node:http";

/** Headers sent with every response, so that other sites cannot embed it as a script, an image or a frame. */
export const DEFENSIVE_HEADERS: ReadonlyMap<string, string> = new Map([
  ["cross-origin-resource-policy", "same-origin"],
  ["x-content-type-options", "nosniff"],
  ["x-frame-options", "DENY"],
]);

export interface BrowserPolicy {
  /** Whether the port listens on a loopback address only. */
  readonly isLoopback: boolean;
  /** Names of this server. "*.example.com" matches all subdomains, and "*" every name. */
  readonly allowedHosts: readonly string[];
  /** Sites whose pages may send state-changing requests, such as "https://console.example.com". */
  readonly allowedOrigins: ReadonlySet<string>;
}

export interface HttpRefusal {
  readonly status: number;
  /** The explanation for the client, as one or more sentences. */
  readonly detail: string;
}

/**
 * Matches IP addresses and `localhost`. These are safe from DNS rebinding, because an attacker cannot make them resolve
 * elsewhere.
 */
const FIXED_HOST = /^(?:[\d.]+|\[[\da-f:.]+\]|(?:.*\.)?localhost)$/;
/** Names that public DNS does not delegate: a single label, and the suffixes of Kubernetes and private networks. */
const PRIVATE_HOST = /^[^.]+$|\.(?:svc|local|internal|home\.arpa)$/;

/** Whether a `Host` header names this server. A browser always sends one, so a request without it passes. */
export function isKnownHost(
  host: string | undefined,
  { isLoopback, allowedHosts, allowedOrigins }: BrowserPolicy,
): boolean {
  if (host === undefined || host === "") return true;
  const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, "");
  if (FIXED_HOST.test(name) || (!isLoopback && PRIVATE_HOST.test(name))) return true;
  if (allowedOrigins.has(`https://${host}`) || allowedOrigins.has(`http://${host}`)) return true;
  return allowedHosts.some((allowed) => {
    const pattern = allowed.toLowerCase().replace(/\.$/, "");
    return pattern === "*" || (pattern.startsWith("*.") ? name.endsWith(pattern.slice(1)) : name === pattern);
  });
}

/**
 * Prevents DNS rebinding, in which an attacker points their own domain at this server so that the browser treats both
 * as one origin. A loopback port refuses every unknown host name. Other ports refuse unknown names only from browsers,
 * because Prometheus and scripts may use legitimate names that the server cannot know.
 */
export function refuseUnknownHost(headers: IncomingHttpHeaders, policy: BrowserPolicy): HttpRefusal | undefined {
  if (!policy.isLoopback && !isFromBrowser(headers)) return undefined;
  const advice = "Use its IP address, or add the name to http.allowedHosts.";
  return { status: 421, detail: `${headers.host} is not a known name of this server. ${advice}` };
}

/**
 * Prevents CSRF: refuses a state-changing request from a page of any site other than this one and the allowed origins.
 */
export function refuseCrossSite(headers: IncomingHttpHeaders, policy: BrowserPolicy): HttpRefusal | undefined {
  const { origin, referer, host, "sec-fetch-site": site } = headers;
  if (policy.allowedOrigins.has(origin ?? "") || isSameOrigin(headers)) return undefined;
  // Sec-Fetch-Site is "none" if the user typed the address. Over plain HTTP, only Referer reveals that another page
  // sent a GET.
  const isFromPage = origin !== undefined || (site === undefined ? isCrossOrigin(referer, host) : site !== "none");
  return isFromPage
    ? { status: 403, detail: `Pages of ${origin ?? "other sites"} may not change anything here.` }
    : undefined;
}

/**
 * Prevents CSRF through a state-changing GET. Over plain HTTP to another machine, a browser sends neither `Origin` nor
 * `Sec-Fetch-Site` with a GET, and a page can suppress `Referer`. A browser request with none of these headers is
 * therefore refused.
 */
export function refuseUnknownOrigin(headers: IncomingHttpHeaders): HttpRefusal | undefined {
  if (hasOriginHeaders(headers) || !isFromBrowser(headers)) return undefined;
  const advice = "Follow a link on this server's own pages, or use a program such as curl.";
  return { status: 403, detail: `The browser did not say which site sent this request. ${advice}` };
}

/**
 * Whether the request may have been sent over HTTPS. `X-Forwarded-Proto` is not enough to decide, because a page that
 * uses DNS rebinding can set it. Such a page cannot set `Sec-Fetch-Site`, which browsers send to the attacker's domain
 * only over HTTPS.
 */
export function mayBeHttps(headers: IncomingHttpHeaders): boolean {
  return "sec-fetch-site" in headers || !isFromBrowser(headers);
}

/**
 * Whether a page of this same origin sent the request. `Sec-Fetch-Site` takes precedence, because a proxy may have
 * changed `Host`.
 */
export function isSameOrigin({ "sec-fetch-site": site, origin, host }: IncomingHttpHeaders): boolean {
  return site === undefined ? origin !== undefined && !isCrossOrigin(origin, host) : site === "same-origin";
}

function hasOriginHeaders(headers: IncomingHttpHeaders): boolean {
  return "origin" in headers || "referer" in headers || "sec-fetch-site" in headers;
}

function isCrossOrigin(url: string | undefined, host: string | undefined): boolean {
  return url !== undefined && (host === undefined || /^https?:\/\/([^/]+)/.exec(url)?.[1] !== host);
}

/**
 * Whether the request seems to come from a browser. A page can suppress `Origin` and `Referer`, and in some browsers
 * replace `User-Agent`, but it cannot remove `Accept-Language`. Node's `fetch` sends that header too, with
 * `Sec-Fetch-Mode` but without `Sec-Fetch-Site`: a combination that no page can produce.
 */
function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  if (hasOriginHeaders(headers)) return true;
  if (/^Mozilla\/(?!.*PowerShell)/.test(headers["user-agent"] ?? "")) return true;
  return "accept-language" in headers && !("sec-fetch-mode" in headers);
}
