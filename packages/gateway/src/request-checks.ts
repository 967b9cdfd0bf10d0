/** Refuses a request if a part of its URL or headers would otherwise be ignored or altered. */
import type { IncomingHttpHeaders } from "node:http";
import { Problem } from "./problem.ts";
import type { AnyRoute } from "./route.ts";

/**
 * Checks the URL as the client sent it. The URL parser resolves dot segments, turns backslashes into slashes and drops
 * fragments, so its result can name another znode.
 * @throws Problem 400
 */
export function checkUrl(url: string): void {
  if (/^[^?]*\/(\.|%2e){1,2}([/?]|$)/i.test(url)) {
    throw new Problem(400, "The path is invalid: relative paths (. and ..) are not allowed.");
  }
  if (/[^!-~]|#|^[^?]*\\/.test(url)) {
    throw new Problem(400, "The URL contains #, a backslash or a character outside ASCII. Percent-encode it as UTF-8.");
  }
  try {
    decodeURIComponent(url);
  } catch {
    throw new Problem(
      400,
      "The URL has invalid percent-encoding: write % as %25, and encode other characters as UTF-8.",
    );
  }
}

/**
 * Returns the parameters of a URL that has a query.
 * @throws Problem 400 if a parameter is repeated
 */
export function queryOf(url: string): Record<string, string> {
  const parameters = new Map<string, string>();
  for (const [name, value] of new URLSearchParams(url.slice(url.indexOf("?")))) {
    if (parameters.has(name)) throw new Problem(400, `The query has the parameter ${name} twice. Send it once.`);
    parameters.set(name, value);
  }
  return Object.fromEntries(parameters);
}

/** Headers that restrict a write. Ignoring one would change more than the caller asked for. */
const RESTRICTING_HEADERS = ["If-Match", "If-None-Match", "If-Unmodified-Since", "Content-Range"];

/**
 * Refuses the headers of a write that its route does not implement.
 * @throws Problem 400 or 415
 */
export function checkWriteHeaders(route: AnyRoute, headers: IncomingHttpHeaders): void {
  for (const name of RESTRICTING_HEADERS) {
    if (headers[name.toLowerCase()] !== undefined && route.headers?.[name] === undefined) {
      throw new Problem(400, `${route.method} ${route.address} does not support the ${name} header.`);
    }
  }
  if ((headers["content-encoding"] ?? "identity") !== "identity") {
    throw new Problem(415, "Content-Encoding is not supported. Omit it, and send the body as it is to be used.");
  }
}
