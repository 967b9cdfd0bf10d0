/**
 * The grammar of the HTTP abuse test. A shape has one value for each dimension, and describes everything that a
 * connection does:
 *
 *   connection = [TLS handshake] opening-GET{openings} request{requests} ending
 *   request    = method route padding version headers [body [trailers]]
 */
import type { SeededRandom } from "@vivarium/core/runtime";
import { pick } from "../fuzz/mutations.ts";
import { LARGE_NODE } from "./well-behaved-clients.ts";

/** The only znode that generated requests may change. */
export const WRITABLE_NODE = "/abuse/writable";

const ROUTES = {
  admin: [
    ...["", "ruok", "mntr", "conf", "cons", "snapshot", "restore", "shed"].map((name) => `/commands/${name}`),
    "/metrics",
    "/livez",
    "/readyz",
    "/",
  ],
  metrics: ["/metrics", "/metrics", "/metrics", "/"],
  gateway: [
    // The first stream is silent. The second has the writes of a well-behaved client.
    "/v1/events/abuse",
    "/v1/events/good",
    "/v1/events/abuse?wait=30",
    "/v1/events",
    `/v1/nodes${LARGE_NODE}`,
    `/v1/nodes${WRITABLE_NODE}`,
    `/v1/acl${WRITABLE_NODE}`,
    "/v1/children/abuse?recursive=true&include=data",
    "/v1/locks/abuse",
    "/v1/recipes/abuse",
    "/v1/services/abuse",
    "/v1/overview/abuse",
    "/v1/multi",
    "/v1/sign-in",
    "/v1/sessions",
    "/v1/ensemble/metrics",
    "/v1/openapi.json",
    "/console/",
    "/",
  ],
} as const;

/** Routes whose response to GET is large or never ends, so that later requests have to wait. */
const OPENING_ROUTES = {
  admin: ["/metrics"],
  metrics: ["/metrics"],
  gateway: ["/v1/events/abuse", "/v1/events/good", "/v1/events/abuse?wait=30", `/v1/nodes${LARGE_NODE}`],
} as const;

/** Makes the request target long. Some responses repeat it, and escaping enlarges it further. */
const PADDINGS = {
  none: "",
  letters: "a".repeat(15_000),
  escapes: "%01".repeat(5000),
  segments: "/a".repeat(7000),
  query: `?${"a=b&".repeat(3500)}`,
};

const SPECIAL_HEADERS = {
  none: [],
  upgrade: ["Connection: Upgrade", "Upgrade: websocket"],
  close: ["Connection: close"],
  keepAlive: ["Connection: keep-alive"],
  compression: ["Accept-Encoding: gzip, br"],
  json: ["Accept: application/json"],
  crossSite: ["Origin: http://attacker.example", "Sec-Fetch-Site: cross-site"],
};

const often = <const T>(times: number, value: T): T[] => Array.from({ length: times }, () => value);

/**
 * The values of each dimension. A value that ends a connection early is rare, because it hides all other dimensions.
 * Sizes lie on both sides of the limits of Node.js and of the server.
 */
const DIMENSIONS = {
  /** Whether the server requires authentication. */
  auth: [false, true],
  /** Whether the admin port and the gateway use TLS. The metrics port has none. */
  tls: [false, true],
  port: ["admin", "admin", "gateway", "gateway", "metrics"],
  /** The number of plain GET requests that come first. */
  openings: [...often(5, 0), ...often(4, 1), 3],
  method: [...often(4, "GET"), ...often(9, "POST"), "PUT", "PUT", "DELETE", "HEAD", "OPTIONS", "CONNECT"],
  padding: [...often(9, "none"), ...often(9, "escapes"), "letters", "segments", "query"],
  version: [...often(15, "1.1"), "1.0"],
  headers: [...often(6, 0), 90, 90, 110, 1100, 1100, 2100],
  /** The total size of the values of those headers. */
  headerBytes: [...often(12, 0), 7000, 15_000, 70_000],
  /** Whether the headers that have a meaning come before or after the others. */
  order: ["before", "after"],
  expect: [...often(5, "none"), "100-continue", "unknown", "unknown"],
  special: [...often(14, "none"), "upgrade", "close", "keepAlive", "compression", "json", "crossSite"],
  credentials: ["none", "none", "one user", "many users"],
  framing: [...often(18, "chunked"), ...often(3, "length"), ...often(3, "none"), "both"],
  bodyBytes: [100, ...often(8, 16_000), 65_000, 65_000, 1_000_000],
  content: ["text", "json"],
  chunkBytes: [...often(8, 1), 16, 1000, 1_000_000],
  extensionBytes: [...often(14, 0), 10, 16_000],
  trailers: [...often(8, 0), 1, 90, 2100],
  /** The most requests that follow the openings. The connection never waits for a response. */
  requests: [1, 1, 1, 2, 2, 3, 100, 100_000],
  /** The pause after each head and each body. Without one, they arrive together. */
  pauseMs: [0, 0, 5, 50],
  /** The size of each write, and so of each TCP segment or TLS record. */
  writeBytes: [...often(17, 1_000_000), 1000, 6, 1],
  reading: [...often(10, "never"), "slowly", "at once"],
  window: [...often(9, "small"), "default"],
  ending: [...often(6, "stay"), "half-close", "half-close", "stall in head", "stall in body", "stall in body", "idle"],
} as const;

export type Shape = { readonly [Name in keyof typeof DIMENSIONS]: (typeof DIMENSIONS)[Name][number] } & {
  readonly route: string;
  readonly openingRoute: string;
};

/** Restricts some dimensions to one value, or to a list of values. */
export type Restrictions = { readonly [Name in keyof Shape]?: Shape[Name] | readonly Shape[Name][] };

/** @throws Error if the JSON names a dimension or a value that the grammar does not have. */
export function parseRestrictions(json: string): Restrictions {
  const routes = Object.values(ROUTES).flat();
  const known = new Map<string, readonly unknown[]>(
    Object.entries({ ...DIMENSIONS, route: routes, openingRoute: routes }),
  );
  const restrictions = JSON.parse(json);
  for (const [name, allowed] of Object.entries(restrictions)) {
    const values = known.get(name);
    if (values === undefined) throw new Error(`a shape has no "${name}"; expected one of ${[...known.keys()]}`);
    const list = [allowed].flat();
    if (list.length === 0 || !list.every((value) => values.includes(value)))
      throw new Error(`"${name}" cannot be ${JSON.stringify(allowed)}; expected one of ${[...new Set(values)]}`);
  }
  return restrictions;
}

export function drawShape(random: SeededRandom, restrictions: Restrictions): Shape {
  const draw = (name: string, values: readonly unknown[]) => {
    const restriction = restrictions[name as keyof Shape];
    if (restriction === undefined) return pick(random, values);
    const allowed: unknown[] = [restriction].flat();
    const weighted = values.filter((value) => allowed.includes(value));
    return pick(random, weighted.length > 0 ? weighted : allowed);
  };
  const shape = Object.fromEntries(Object.entries(DIMENSIONS).map(([name, values]) => [name, draw(name, values)]));
  const port = shape["port"] as Shape["port"];
  const routes = { route: draw("route", ROUTES[port]), openingRoute: draw("openingRoute", OPENING_ROUTES[port]) };
  return { ...shape, ...routes } as Shape;
}

/** The limits of an encoded body. A body with tiny chunks or long extensions is shortened to fit. */
const MAX_CHUNKS = 70_000;
const MAX_EXTENSION_BYTES = 1_000_000;

let users = 0;

/**
 * Returns a function that yields the heads and bodies of one connection. It starts no further request once it has
 * yielded `maxBytes`. All connections share one body, so that attacking costs the test less than it costs the server.
 */
export function compile(shape: Shape): (maxBytes: number) => Generator<Buffer> {
  const body = bodyOf(shape);
  const opening = { ...shape, ...PLAIN_GET, route: shape.openingRoute };
  const filler = fields(shape.headers, shape.headerBytes);
  return function* (maxBytes) {
    if (shape.ending === "idle") return;
    for (let i = 0; i < shape.openings; i++) yield headOf(opening, "");
    for (let i = 1, bytes = 0; ; i++) {
      const head = headOf(shape, filler);
      bytes += head.length + body.length;
      const isLast = i === shape.requests || bytes >= maxBytes;
      if (isLast && shape.ending === "stall in head") return yield head.subarray(0, -2);
      yield head;
      yield isLast && shape.ending === "stall in body" ? body.subarray(0, -2) : body;
      if (isLast) return;
    }
  };
}

const PLAIN_GET = {
  method: "GET",
  padding: "none",
  version: "1.1",
  expect: "none",
  special: "none",
  framing: "none",
} as const;

function fields(count: number, valueBytes: number): string {
  return count === 0 ? "" : `a:${"b".repeat(Math.ceil(valueBytes / count))}\r\n`.repeat(count);
}

function headOf(shape: Shape, filler: string): Buffer {
  const { method, route, padding, version, framing, expect, credentials } = shape;
  const user = credentials === "many users" ? `user${++users}` : "mallory";
  const meaningful = [
    ...(framing === "length" || framing === "both" ? [`Content-Length: ${shape.bodyBytes}`] : []),
    ...(framing === "chunked" || framing === "both" ? ["Transfer-Encoding: chunked"] : []),
    ...(framing !== "none" && shape.content === "json" ? ["Content-Type: application/json"] : []),
    ...(expect === "none" ? [] : [`Expect: ${expect}`]),
    ...(credentials === "none" ? [] : [`Authorization: Basic ${btoa(`${user}:password`)}`]),
    ...SPECIAL_HEADERS[shape.special],
  ]
    .map((line) => `${line}\r\n`)
    .join("");
  const headers = shape.order === "before" ? meaningful + filler : filler + meaningful;
  return Buffer.from(`${method} ${route}${PADDINGS[padding]} HTTP/${version}\r\nHost: localhost\r\n${headers}\r\n`);
}

function bodyOf({ framing, bodyBytes, content, chunkBytes, extensionBytes, trailers }: Shape): Buffer {
  if (framing === "none") return Buffer.alloc(0);
  const textOf = (bytes: number) => (content === "text" ? "x".repeat(bytes) : jsonOf(bytes));
  if (framing === "length") return Buffer.from(textOf(bodyBytes));
  const maxChunks = Math.min(MAX_CHUNKS, Math.floor(MAX_EXTENSION_BYTES / extensionBytes));
  const text = textOf(Math.min(bodyBytes, maxChunks * chunkBytes));
  const extension = extensionBytes === 0 ? "" : `;${"e".repeat(extensionBytes)}`;
  let encoded = "";
  for (let at = 0; at < text.length; at += chunkBytes) {
    const chunk = text.slice(at, at + chunkBytes);
    encoded += `${chunk.length.toString(16)}${extension}\r\n${chunk}\r\n`;
  }
  return Buffer.from(`${encoded}0\r\n${fields(trailers, 0)}\r\n`);
}

/** Returns JSON that takes much more memory when it is parsed. */
function jsonOf(bytes: number): string {
  return `[${"{},".repeat(Math.floor((bytes - 4) / 3))}{}]`.padEnd(bytes);
}
