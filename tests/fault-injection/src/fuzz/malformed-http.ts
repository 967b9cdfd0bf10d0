/**
 * Gateway requests with one mutated part. Most are still valid HTTP and reach a route. The others test the HTTP parser.
 */
import type { SeededRandom } from "@vivarium/core/runtime";
import { flipBits, pick, truncated } from "./mutations.ts";
import { BAD_ROOT } from "./valid-requests.ts";

interface Request {
  readonly method: string;
  readonly address: string;
  readonly header?: string;
  readonly body?: string;
}

const node = `${BAD_ROOT}/http`;
const acl = '[{"scheme":"world","id":"anyone","perms":"rwcda"}]';
const validRequests: readonly Request[] = [
  ...[
    `/v1/nodes${node}?consistency=sync`,
    `/v1/children${node}?recursive=true&limit=5&include=acl&after=a`,
    `/v1/acl${node}`,
    `/v1/events${node}?wait=0&since=1`,
    `/v1/locks${node}`,
    `/v1/recipes${node}?limit=5`,
    `/v1/services${node}`,
    `/v1/overview${node}`,
    `/v1/history${node}`,
    "/v1/sign-in",
    "/v1/ensemble/clients/0x1",
    "/console/icon.svg",
  ].map((address) => ({ method: "GET", address })),
  { method: "PUT", address: `/v1/nodes${node}?parents=true&kind=persistent`, body: "data" },
  { method: "PUT", address: `/v1/acl${node}`, body: `{"acl":${acl}}` },
  { method: "PUT", address: "/v1/sessions/0" },
  { method: "DELETE", address: `/v1/nodes${node}?recursive=true` },
  { method: "POST", address: `/v1/locks${node}?wait=0` },
  { method: "POST", address: "/v1/sessions", body: '{"timeoutMs":1000}' },
  { method: "POST", address: "/v1/sign-in", body: '{"user":"u","password":"p"}' },
  { method: "POST", address: "/v1/ensemble/members", body: '{"leaving":[1],"version":0}' },
  { method: "POST", address: "/v1/events", body: `{"paths":["${node}"],"since":{"${node}":1}}` },
  {
    method: "POST",
    address: "/v1/multi",
    body: `{"operations":[{"op":"create","path":"${node}/m","base64":"AA==","acl":${acl}},{"op":"delete","path":"${node}/m","version":0}]}`,
  },
];

const TOKENS = [
  "",
  "%",
  "%00",
  "%ff",
  "%2F",
  "%2e%2e",
  "%ed%a0%80",
  "%f0%9f%92%a9",
  "%0d%0aX:y",
  "//",
  "\\",
  "*",
  "<script>",
  "__proto__",

  "-1",
  "1e99",
  "4294967296",
  "9".repeat(40),
  "NaN",
  '"1.99999999999"',
  '"99999999999"',
  "x".repeat(2000),
  "::1%25x",
];
const VALUES = [
  "null",
  "-1",
  "1e400",
  "1.5",
  "9007199254740991",
  '""',
  '"\\ud800"',
  '"\\u0000"',
  '"__proto__"',
  "[]",
  "{}",
  "true",
  `${"[".repeat(1000)}${"]".repeat(1000)}`,
];
const HEADERS = [
  "Authorization: Basic ",
  "Authorization: Bearer ",
  "Cookie: ",
  "If-Match: ",
  "If-None-Match: ",
  "Last-Event-ID: ",
  "Accept: ",
  "Zookeeper-Session: ",
  "Origin: http://",
  "X-Forwarded-For: ",
  "Range: bytes=",
  "Expect: ",
  "Accept-Encoding: ",
];
const FRAMINGS = [
  "Content-Length: -1",
  "Content-Length: 7",
  "Transfer-Encoding: chunked",
  " folded",
  `X: ${"x".repeat(17_000)}`,
];
const METHODS = ["PATCH", "HEAD", "OPTIONS", "TRACE", "PROPFIND"];

function bytesOf({ method, address, header, body = "" }: Request): Uint8Array {
  const lines = [`${method} ${address} HTTP/1.1`, "Host: localhost", `Content-Length: ${body.length}`];
  return new Uint8Array(
    Buffer.from([...lines, ...(header === undefined ? [] : [header]), "", body].join("\r\n"), "latin1"),
  );
}

/** Replaces a random match of `pattern` with one of `replacements`. If there is no match, appends the replacement. */
function replaceRandomMatch(
  random: SeededRandom,
  text: string,
  pattern: RegExp,
  replacements: readonly string[],
): string {
  const parts = [...text.matchAll(pattern)];
  if (parts.length === 0) return text + pick(random, replacements);
  const { index, 0: part } = pick(random, parts);
  return text.slice(0, index) + pick(random, replacements) + text.slice(index + part.length);
}

type Mutation<T> = (random: SeededRandom, request: Request) => T;

const semanticMutations: Readonly<Record<string, Mutation<Partial<Request>>>> = {
  method: (random) => ({ method: pick(random, METHODS) }),
  path: (random, { address }) => ({ address: replaceRandomMatch(random, address, /(?<=\/)[\w.-]+(?=\?|$)/g, TOKENS) }),
  query: (random, { address }) => ({ address: replaceRandomMatch(random, address, /(?<=[?&=])\w+/g, TOKENS) }),
  header: (random) => ({ header: pick(random, HEADERS) + pick(random, TOKENS) }),
  body: (random, { body = "" }) => ({ body: replaceRandomMatch(random, body, /"[^"]*"|\d+/g, VALUES) }),
};

const byteMutations: Readonly<Record<string, Mutation<Uint8Array>>> = {
  "flipped bits": (random, request) => flipBits(random, bytesOf(request)),
  truncated: (random, request) => truncated(random, bytesOf(request)),
  framing: (random, request) => bytesOf({ ...request, header: pick(random, FRAMINGS) }),
  noise: (random) => random.bytes(1 + random.int(200)),
};

/** One in this many requests is mutated at the byte level and may no longer be valid HTTP. */
const BYTE_MUTATION_ONE_IN = 6;

/** Returns a mutated request. If `isHttp` is true, it is valid HTTP and the server must respond. */
export function mutatedRequest(random: SeededRandom): { name: string; bytes: Uint8Array; isHttp: boolean } {
  const request = pick(random, validRequests);
  if (random.int(BYTE_MUTATION_ONE_IN) === 0) {
    const [name, mutation] = pick(random, Object.entries(byteMutations));
    return { name, bytes: mutation(random, request), isHttp: false };
  }
  const [name, mutation] = pick(random, Object.entries(semanticMutations));
  return { name, bytes: bytesOf({ ...request, ...mutation(random, request) }), isHttp: true };
}
