/**
 * One small request of every type and for every route. They refer to the znode /t and its child /t/a. The digit 7 is
 * replaced by a counter when a part is repeated.
 */

import { allCommands } from "@vivarium/admin";
import { type Codec, encode } from "@vivarium/core/jute";
import * as protocol from "@vivarium/core/protocol";
import { ExtendedOp, OpCode, opName } from "@vivarium/core/protocol";
import { fourLetterWords } from "@vivarium/server/internal/config";
import * as requests from "@vivarium/test-support";
import type { GrowthRig, Outcome } from "./growth-rig.ts";
import { jsonOf, type Variant, variantsOf } from "./variants.ts";

export interface Sample {
  /** The request type, four-letter word or route. */
  readonly covers: string;
  /** Distinguishes several samples of one request type or route. */
  readonly detail?: string;
  readonly value: unknown;
  /** The result of the sample as it is. It shows that the request reaches the code that it is meant for. */
  readonly result: string;
  /** The variants with their size at 16×, in bytes. */
  readonly variants: readonly (Variant & { readonly size: number })[];
  /** Whether the request removes znodes or connections that other samples need. */
  readonly destroys?: boolean;
  /** Encodes a request, and returns the function that sends it. Only that function is measured. */
  prepare(rig: GrowthRig, value: unknown): Promise<() => Promise<Outcome>>;
}

const SIZE = 128 << 10;
/** Enough for a regular expression with a backtracking entry per character to overflow the stack of V8. */
const HUGE_SIZE = 10 << 20;
/** Node.js refuses a URL and headers above 16 KiB. */
const HEADER_SIZE = 4096;

const sized = (size: number, variants: readonly Variant[]) => variants.map((variant) => ({ ...variant, size }));

function built<T>(value: T, build: (value: T) => requests.Request, options: Partial<Sample> = {}): Sample {
  return {
    covers: opName(build(value).type),
    value,
    result: "OK",
    variants: sized(SIZE, variantsOf(value)),
    async prepare(rig, changed) {
      const request = build(changed as T);
      await rig.client();
      return () => rig.call(request);
    },
    ...options,
  };
}

function op<T>(type: number, codec: Codec<T>, value: NoInfer<T>, options: Partial<Sample> = {}): Sample {
  return built(value, (changed) => requests.raw(type, encode(codec, changed)), options);
}

/** A request without a record, followed by bytes that the server does not expect. */
const bare = (type: number, options: Partial<Sample> = {}) =>
  built(new Uint8Array(0), (bytes) => requests.raw(type, bytes), options);

const path = "/t";
const data = Buffer.from("d");
const acl = [{ perms: 31, id: { scheme: "digest", id: "user7:hash" } }];
const created = { path: "/t/new7", data, acl, flags: 0 };
const watched = { path, watch: true };
const child = { path: "/t/a", version: -1 };
const watches = { relativeZxid: 0, dataWatches: ["/t/7"], existWatches: ["/t/7"], childWatches: ["/t/7"] };
const DESTROYS = { destroys: true };
const UNIMPLEMENTED = { result: "UNIMPLEMENTED" };
const NO_QUORUM = { result: "NEWCONFIGNOQUORUM" };
const reconfig = { joiningServers: null, leavingServers: null, newMembers: null, curConfigId: -1 };

/** The ID of an ACL entry, at a size that needs a raised `jute.maxbuffer`. */
function aclId(scheme: string, id: string, suffix = "", titles = ["long"]): Sample {
  const build = (text: string) =>
    requests.create("/missing/a", { acl: [{ perms: 31, id: { scheme, id: text + suffix } }] });
  const huge = variantsOf(id).filter(({ title }) => titles.includes(title));
  const variants = [...sized(SIZE, variantsOf(id)), ...sized(HUGE_SIZE, huge)];
  return built(id, build, { detail: `${scheme}:${id}${suffix}`, result: "NONODE", variants });
}

const protocolSamples: readonly Sample[] = [
  op(OpCode.exists, protocol.WatchedPathRequest, watched),
  op(OpCode.getData, protocol.WatchedPathRequest, watched),
  op(OpCode.getChildren, protocol.WatchedPathRequest, watched),
  op(OpCode.getChildren2, protocol.WatchedPathRequest, watched),
  op(OpCode.getACL, protocol.PathRequest, { path }),
  op(OpCode.sync, protocol.PathRequest, { path }),
  op(OpCode.getAllChildrenNumber, protocol.PathRequest, { path }),
  op(OpCode.getEphemerals, protocol.GetEphemeralsRequest, { prefixPath: path }),
  op(OpCode.multiRead, protocol.MultiRequest, [
    { type: OpCode.getData, path: "/t/7", watch: true },
    { type: OpCode.getChildren, ...watched },
  ]),
  op(OpCode.setWatches, protocol.SetWatches, watches),
  op(OpCode.setWatches2, protocol.SetWatches2, {
    ...watches,
    persistentWatches: ["/t/7"],
    persistentRecursiveWatches: ["/t/7"],
  }),
  op(OpCode.addWatch, protocol.AddWatchRequest, { path, mode: 1 }),
  op(OpCode.checkWatches, protocol.WatcherRequest, { path: "/none", type: 3 }, { result: "NOWATCHER" }),
  op(OpCode.removeWatches, protocol.WatcherRequest, { path: "/none", type: 3 }, { result: "NOWATCHER" }),
  built(new Uint8Array(0), (record) => ({ ...requests.ping, record })),
  bare(OpCode.whoAmI),
  op(ExtendedOp.filteredList, protocol.FilteredListRequest, { ...watched, filter: 0 }),
  op(ExtendedOp.listWithData, protocol.ListWithDataRequest, { ...watched, filter: 0, withStat: true, withData: true }),
  op(ExtendedOp.listChildren, protocol.ListChildrenRequest, {
    ...watched,
    afterCzxid: 0,
    afterName: "",
    maxCzxid: protocol.NO_PAGE_POSITION,
    limit: 1_000_000,
  }),
  op(ExtendedOp.listWaiters, protocol.ListWaitersRequest, {
    ...watched,
    kinds: ["lock-"],
    ownPrefix: "a",
    after: 0,
    before: 9,
  }),
  op(ExtendedOp.getLifetime, protocol.PathRequest, { path }),
  op(ExtendedOp.findChildren, protocol.FindChildrenRequest, { path, id: "1" }),
  op(ExtendedOp.getEvents, protocol.GetEventsRequest, {
    fromZxid: 2 ** 32 + 1,
    fromChange: 0,
    maxReplyBytes: 1 << 20,
    persistentPaths: ["/t/7"],
    recursivePaths: [path],
  }),
  op(ExtendedOp.openStream, protocol.OpenStreamRequest, { anchorZxid: 0, maxReplyBytes: 1 << 20 }),
  built(requests.checkNotExists("/none"), requests.alone),
  built(requests.createIfNotExists("/t/a"), requests.alone),
  op(OpCode.create, protocol.CreateRequest, { ...created, flags: 2 }),
  op(OpCode.create2, protocol.CreateRequest, { ...created, flags: 3 }),
  op(OpCode.createContainer, protocol.CreateRequest, { ...created, flags: 4 }),
  op(OpCode.createTTL, protocol.CreateTTLRequest, { ...created, flags: 6, ttl: 600_000n }),
  aclId("x509", "CN=7"),
  aclId("x509", 'CN="7', '"'),
  aclId("x509", "CN=#07", "", []),
  aclId("digest", "user7", ":hash"),
  aclId("ip", "10.0.0.7"),
  aclId("ip", "::7", "", []),
  aclId("sasl", "user7", "@REALM"),
  aclId("auth", "", "", []),
  op(OpCode.setData, protocol.SetDataRequest, { ...child, data }),
  op(OpCode.setACL, protocol.SetACLRequest, { ...child, acl }),
  op(OpCode.multi, protocol.MultiRequest, [
    { type: OpCode.create, ...created, path: "/t/multi7" },
    { type: OpCode.setData, ...child, data },
    { type: OpCode.check, ...child },
    requests.removeRecursive("/none"),
  ]),
  op(
    OpCode.reconfig,
    protocol.ReconfigRequest,
    { ...reconfig, joiningServers: "server.7=host7:1:2;3", leavingServers: "7" },
    NO_QUORUM,
  ),
  op(
    OpCode.reconfig,
    protocol.ReconfigRequest,
    { ...reconfig, newMembers: "server.7=host7:1:2;3,group.7=7" },
    { ...NO_QUORUM, detail: "groups" },
  ),
  op(
    OpCode.reconfig,
    protocol.ReconfigRequest,
    { ...reconfig, newMembers: "group" },
    { result: "MARSHALLINGERROR", detail: "no value" },
  ),
  built({ scheme: "digest", text: "user:password" }, ({ scheme, text }) => requests.auth(scheme, text), DESTROYS),
  op(OpCode.delete, protocol.DeleteRequest, child, DESTROYS),
  built(requests.removeRecursive(path), requests.alone, DESTROYS),
  op(OpCode.sasl, protocol.SaslToken, { token: Buffer.from("n,,n=bob,r=7") }, DESTROYS),
  bare(OpCode.closeSession, DESTROYS),
  // Clients may not send these types.
  op(OpCode.check, protocol.CheckVersionRequest, child, { ...UNIMPLEMENTED, ...DESTROYS }),
  op(OpCode.deleteContainer, protocol.PathRequest, { path }, { ...UNIMPLEMENTED, ...DESTROYS }),
  ...[OpCode.notification, OpCode.error, ExtendedOp.extendedWrite, ExtendedOp.streamWrite].map((type) =>
    bare(type, { ...UNIMPLEMENTED, ...DESTROYS }),
  ),
];

/** A sample that is the first message of a connection. */
function opening<T>(covers: string, value: T, bytesOf: (value: T) => Uint8Array, variants = variantsOf(value)): Sample {
  return {
    covers,
    value,
    result: "closed",
    variants: sized(SIZE, variants),
    async prepare(rig, changed) {
      const bytes = bytesOf(changed as T);
      return () => rig.sendBytes(bytes);
    },
  };
}

const openingSamples: readonly Sample[] = [
  opening(
    opName(OpCode.createSession),
    { protocolVersion: 0, lastZxidSeen: 0, timeOut: 10_000, sessionId: 1n, passwd: Buffer.from("password") },
    (request) => requests.framed(encode(protocol.ConnectRequest, request)),
  ),
  ...[...fourLetterWords].map((word) => opening(word, word, Buffer.from, variantsOf(word).slice(0, 1))),
];

interface HttpValue {
  /** The part of the URL's path that replaces the wildcard or the parameter of the route. */
  readonly rest?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Raw bytes, or a value that is sent as JSON. */
  readonly body?: unknown;
}

interface HttpOptions extends Partial<Sample> {
  readonly inSession?: boolean;
}

function http(to: "gateway" | "admin", covers: string, result: number, value: HttpValue, options: HttpOptions): Sample {
  const [method = "", pattern = ""] = covers.split(" ");
  const { body, ...head } = value;
  const bodies = variantsOf(body, true).map(({ title, at }) => ({
    title: `body: ${title}`,
    at: (size: number) => ({ ...value, body: at(size) }),
  }));
  const heads = variantsOf(head).map(({ title, at }) => ({
    title,
    at: (size: number) => ({ ...(at(size) as HttpValue), body }),
  }));
  return {
    covers: to === "admin" ? `admin ${covers}` : covers,
    value,
    result: String(result),
    variants: [...sized(HEADER_SIZE, heads), ...sized(SIZE, bodies)],
    async prepare(rig, changed) {
      const { rest = "", query = {}, headers = {}, body } = changed as HttpValue;
      const search = String(new URLSearchParams(query));
      const request = {
        method,
        url: pattern.replace(/\/(\*|:\w+)$/, "") + encodeURI(rest) + (search && `?${search}`),
        headers: {
          ...Object.fromEntries(Object.entries(headers).map(([name, text]) => [name, text.replace(/[\0я]/g, "é")])),
          ...(options.inSession && { "zookeeper-session": rig.gatewaySession }),
        },
        body: body === undefined || body instanceof Uint8Array ? body : Buffer.from(jsonOf(body)),
      };
      if (covers.startsWith("GET /v1/ensemble")) await clearEnsembleCache(rig);
      return () => rig.http(to, request);
    },
    ...options,
  };
}

/** The gateway caches the servers' reports for a second, or until a change of the membership is requested. */
async function clearEnsembleCache(rig: GrowthRig): Promise<void> {
  const body = Buffer.from('{"version":1}');
  await rig.http("gateway", { method: "POST", url: "/v1/ensemble/members", headers: {}, body });
}

const gateway = (covers: string, result: number, value: HttpValue = {}, options: HttpOptions = {}) =>
  http("gateway", covers, result, value, options);

const rest = "/t";
const entries = [{ scheme: "digest", id: "user7:hash", perms: "rw" }];
const IN_SESSION = { inSession: true };

/** The headers that the listeners read for every route. */
const COMMON_HEADERS = {
  host: "localhost",
  origin: "http://localhost",
  referer: "http://localhost/",
  "user-agent": "Mozilla/7",
  "x-forwarded-for": "10.0.0.7",
  cookie: "a7=b",
  authorization: "Basic YTpi",
};

/** Asks for the session of the rig's client, which owns the watches and ephemeral nodes. */
function ownSession(sample: Sample): Sample {
  return {
    ...sample,
    async prepare(rig, value) {
      const { rest } = value as HttpValue;
      const { sessionId } = (await rig.client()).session;
      return sample.prepare(rig, { rest: rest?.replace("/", `/0x${sessionId.toString(16)}`) });
    },
  };
}

const gatewaySamples: readonly Sample[] = [
  gateway("GET /healthz", 200, { headers: COMMON_HEADERS, query: {} }),
  gateway("GET /", 302),
  gateway("GET /console/*", 404, { rest: "/a", headers: { "accept-encoding": "br" } }),
  gateway("GET /v1/openapi.json", 200),
  gateway("GET /*", 404, { rest: "/unknown" }),
  gateway("GET /v1/nodes/*", 200, {
    rest,
    query: { consistency: "sync" },
    headers: { accept: "application/json", "if-none-match": '"7.7"' },
  }),
  gateway("GET /v1/acl/*", 200, { rest }),
  gateway("GET /v1/children/*", 200, { rest, query: { after: "0", limit: "100000" } }),
  gateway("GET /v1/children/*", 200, { rest, query: { recursive: "true", after: "0" } }, { detail: "recursive" }),
  gateway("GET /v1/children/*", 200, { rest, query: { order: "created", include: "acl" } }, { detail: "created" }),
  gateway("GET /v1/events/*", 200, { rest, query: { recursive: "true", since: String(2 ** 32 + 1), wait: "0" } }),
  gateway("POST /v1/events", 200, { body: { paths: ["/t/7"], since: { "/t/7": 1 } } }),
  gateway("GET /v1/history/*", 200, { rest }),
  gateway("GET /v1/locks/*", 200, { rest: "/t/a" }),
  gateway("GET /v1/locks/*", 200, { rest, query: { recursive: "true" } }, { detail: "recursive" }),
  gateway("POST /v1/locks/*", 200, { rest: "/t/lock", query: { holder: "me" } }, IN_SESSION),
  gateway("DELETE /v1/locks/*", 409, { rest: "/none" }, IN_SESSION),
  gateway("GET /v1/recipes/*", 200, { rest }),
  gateway("GET /v1/services/*", 200, { rest }),
  gateway("GET /v1/overview/*", 200, { rest }),
  gateway("POST /v1/redrive/*", 409, { rest, query: { name: "dead-0000000000" } }),
  gateway("GET /v1/ensemble", 200),
  gateway("GET /v1/ensemble/addresses", 200, { query: { sessions: "0x1,0x2" } }),
  gateway("GET /v1/ensemble/metrics", 200),
  gateway("GET /v1/ensemble/tenants", 200),
  gateway("GET /v1/ensemble/clients", 200, { query: { search: "/t" } }),
  ownSession(gateway("GET /v1/ensemble/clients/:session", 200, { rest: "/" })),
  gateway("DELETE /v1/ensemble/clients/:session", 404, { rest: "/0x7" }),
  gateway("POST /v1/ensemble/members", 409, { body: { joining: ["server.7=host7:1:2;3"], leaving: [9] } }),
  gateway("GET /v1/sign-in", 200),
  gateway("POST /v1/sign-in", 204, { body: { user: "user", password: "password" } }),
  gateway("POST /v1/sign-in", 400, { body: { token: "token", user: "" } }, { detail: "token" }),
  gateway("DELETE /v1/sign-in", 204),
  gateway("POST /v1/sessions", 201, { body: { timeoutMs: 600_000 } }),
  gateway("PUT /v1/sessions/:id", 410, { rest: "/7" }),
  gateway("DELETE /v1/sessions/:id", 410, { rest: "/7" }),
  gateway("PUT /v1/nodes/*", 201, { rest: "/t/put/a", query: { parents: "true" }, body: data }),
  gateway("PUT /v1/nodes/*", 412, { rest, headers: { "if-match": '"7.7"' }, body: data }, { detail: "conditional" }),
  gateway("POST /v1/nodes/*", 201, { rest, query: { prefix: "post", parents: "true" }, body: data }),
  gateway("POST /v1/acl-preview/*", 200, { rest, body: { ids: [{ scheme: "digest", id: "user" }] } }),
  gateway("PUT /v1/acl/*", 204, { rest: "/t/a", headers: { "if-match": "*" }, body: { acl: entries } }),
  gateway("POST /v1/multi", 200, {
    body: {
      operations: [
        { op: "create", path: "/t/rest7", base64: "", acl: entries },
        { op: "set", path: "/t/a", text: "" },
      ],
    },
  }),
  gateway("DELETE /v1/nodes/*", 204, { rest, query: { recursive: "true" } }, DESTROYS),
];

const admin = (covers: string, result: number, value: HttpValue = {}, options: HttpOptions = {}) =>
  http("admin", covers, result, value, options);

/** The admin commands that read no parameter and no body. Their cost can only grow with the data. */
const PLAIN_COMMANDS = `configuration connection_stat_reset connections dirs dump environment get_trace_mask hash
  initial_configuration is_read_only last_snapshot leader monitor observer_connection_stat_reset observers ruok
  server_stats stat_reset stats system_properties voting_view watch_summary watches watches_by_path zabstate`;

const adminSamples: readonly Sample[] = [
  ...["/", "/livez", "/readyz", "/metrics", "/commands"].map((page) => admin(`GET ${page}`, 200)),
  admin("GET /commands/*", 200, { rest: "/unknown", headers: COMMON_HEADERS }),
  ...PLAIN_COMMANDS.split(/\s+/).map((name) => admin(`GET /commands/${name}`, 200)),
  admin("GET /commands/set_trace_mask", 200, { query: { traceMask: "306" } }),
  admin("GET /commands/files", 404, { query: { name: "log.7", from: "0", bytes: "1" } }),
  admin("GET /commands/history", 200, { query: { path } }),
  admin("GET /commands/top", 200, { query: { seconds: "0.001", depth: "1000", rows: "1000", by: "bytes" } }),
  admin("GET /commands/snapshot", 200, { query: { streaming: "true" } }),
  admin("POST /commands/record_backup", 200, { query: { time: "7" } }),
  admin("POST /commands/close_session", 404, { query: { id: "0x7" } }),
  admin("POST /commands/shed_connections", 200, { body: { percentage: 0, unknown: [0] } }),
  admin("POST /commands/learner_master", 409, { query: { id: "7" } }),
  admin("POST /commands/restore", 500, { body: data }),
];

export const SAMPLES: readonly Sample[] = [...protocolSamples, ...openingSamples, ...gatewaySamples, ...adminSamples];

/** Everything that needs a sample, taken from the tables of the product. */
export function requiredSamples(rig: GrowthRig): string[] {
  return [
    ...Object.keys({ ...OpCode, ...ExtendedOp }),
    ...fourLetterWords,
    ...rig.gateway.endpoints,
    ...allCommands.map(({ method = "GET", names }) => `admin ${method} /commands/${names[0]}`),
  ];
}
