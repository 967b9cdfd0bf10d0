import { mapKeyOf } from "@vivarium/recipes/internal";
import { z } from "zod";
import { originOf } from "../http/callers.ts";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { integerParameter, route } from "../route.ts";
import { visiblePaths } from "../visible-paths.ts";

const address = "/v1/ensemble";
const number = z.number().nullable();

const Problems = z.array(z.string()).describe("Problems with the ensemble or with collecting this information.");
const Server = z.object({
  id: number.describe("Null for a standalone server."),
  role: z.enum(["participant", "observer"]).nullable().describe("A participant is a voting member."),
  state: z.string().describe("leader, follower, observer, standalone, read-only, not serving, no answer or unknown."),
  isServing: z.boolean(),
  client: z.string().nullable().describe("The client address of the server."),
  secureClient: z.string().optional().describe("The TLS address in the member's server line, if it has one."),
  zxid: number.describe("The server's last zxid."),
  epoch: number,
  lag: number.describe("The number of transactions by which the server is behind the leader."),
  responseTimeMs: number,
  lastContactMs: number.describe("Unix time in milliseconds."),
  problem: z.string().nullable(),
});

const Quorum = z.object({
  voters: z.int().describe("The number of participants."),
  answering: z.int().describe("The voters that answer, whether or not they serve clients."),
  unknown: z.int().describe("The voters that the gateway could not ask, for example without a client address."),
  missing: z.int().describe("The smallest number of further voters with which those that answer are a quorum."),
});

export const EnsembleResponse = z.object({
  version: number.describe("The config version. Null unless the membership is current."),
  membership: z.enum(["current", "lastKnown", "unknown"]),
  quorum: Quorum.nullable().describe("Null for a standalone server, and if the membership is unknown."),
  servers: z.array(Server),
  chroot: z.string().describe("The chroot in the gateway's connect string. Empty if it has none."),
  problems: Problems,
});

const view = route({
  operationId: "getEnsemble",
  method: "GET",
  address,
  isStatus: true,
  summary: "Get the members of the ensemble and their state",
  responses: {
    200: {
      doc: "Without a quorum, the response covers the last known members, or else the servers in the gateway's connect string.",
      schema: EnsembleResponse,
    },
  },
  async run({ zk, servers }) {
    const { config, membership, quorum, servers: serverStatuses, problems } = await servers.view(zk);
    return jsonReply({
      version: config?.version ?? null,
      membership,
      quorum,
      servers: serverStatuses,
      chroot: servers.chroot,
      problems,
    });
  },
});

export const MetricsResponse = z.object({
  timestampMs: z.number().describe("Unix time in milliseconds."),
  servers: z.array(
    z.object({
      client: z.string().nullable(),
      id: number,
      metrics: z.record(z.string(), z.union([z.number(), z.string()])),
    }),
  ),
  problems: Problems,
});

const metrics = route({
  operationId: "getMetrics",
  method: "GET",
  address: `${address}/metrics`,
  isStatus: true,
  summary: "Get the `mntr` metrics of each server",
  responses: {
    200: {
      doc: "The metrics are described in docs/reference/metrics.md.",
      schema: MetricsResponse,
    },
  },
  async run({ zk, servers }) {
    const { results, problems } = await servers.metrics(zk);
    const all = [...results].map(([{ client, id }, values]) => ({ client, id, metrics: values }));
    return jsonReply({ timestampMs: Date.now(), servers: all, problems });
  },
});

const Client = z.object({
  session: z.string(),
  server: z.string().nullable().describe("Null while the session is disconnected."),
  address: z.string().nullable(),
  timeoutMs: number,
  connectedAtMs: number.describe("When the connection was established, as Unix time in milliseconds."),
  received: number.describe("The number of packets received from the client."),
  sent: number,
  queued: number.describe("The number of outstanding requests."),
  avgLatencyMs: number.describe("The average request latency."),
  maxLatencyMs: number,
  ephemerals: z.int().nullable().describe("The number of ephemeral nodes that the session owns. Null if unknown."),
  hasHiddenEphemerals: z.boolean().describe("True if the session has ephemeral nodes that `ephemerals` omits."),
});

/** V8 can take the product of both lengths to search a text for a longer one. */
const MAX_SEARCH_LENGTH = 250;

export const ClientsResponse = z.object({
  total: z.int().nullable().describe("Null if no server reported its sessions."),
  clients: z.array(Client),
  problems: Problems,
});

const clients = route({
  operationId: "listClients",
  method: "GET",
  address: `${address}/clients`,
  summary: "List the client sessions of the ensemble",
  query: z.strictObject({
    search: z
      .string()
      .max(MAX_SEARCH_LENGTH)
      .default("")
      .describe("Return only sessions whose ID, address or ephemeral node paths contain this text."),
    limit: integerParameter(1, 100_000).prefault(1000),
  }),
  responses: {
    200: {
      doc: "Sorted by the number of ephemeral nodes, descending.",
      schema: ClientsResponse,
    },
  },
  run: ({ zk, servers, clientReports, exchange, admin, authorization, caller, query: { search, limit } }) =>
    clientReports.run(exchange, async () => {
      const {
        clients: all,
        isKnown,
        problems,
      } = await servers.clients(zk, { admin, authorization, caller: originOf(caller) });
      // Searching in paths that the caller may not list would reveal them letter by letter.
      const matching =
        search === "" ? [] : all.flatMap(({ ephemerals }) => ephemerals?.filter((path) => path.includes(search)) ?? []);
      const visible = new Set((await visiblePaths(zk, matching)).map(mapKeyOf));
      const matched = all.filter(
        ({ session, address: from, ephemerals }) =>
          session.includes(search) ||
          from?.includes(search) === true ||
          ephemerals?.some((path) => visible.has(mapKeyOf(path))),
      );
      // The servers list sessions by expiry time, so rows with equal counts would change places at each refresh.
      matched.sort(
        (a, b) => (b.ephemerals?.length ?? 0) - (a.ephemerals?.length ?? 0) || (a.session < b.session ? -1 : 1),
      );
      const page = matched
        .slice(0, limit)
        .map((client) => ({ ...client, ephemerals: client.ephemerals?.length ?? null }));
      return jsonReply({ total: isKnown ? matched.length : null, clients: page, problems });
    }),
});

const MAX_SESSIONS = 200;
/** From 1 to `MAX_SESSIONS` IDs. */
const SESSION_LIST = /^0x[0-9a-f]{1,16}(,0x[0-9a-f]{1,16}){0,199}$/;

export const AddressesResponse = z.object({ addresses: z.record(z.string(), z.string()), problems: Problems });

const addresses = route({
  operationId: "getClientAddresses",
  method: "GET",
  address: `${address}/addresses`,
  summary: "Get the client addresses of some sessions",
  query: z.strictObject({
    sessions: z
      .string()
      .regex(SESSION_LIST, {
        error: `expected up to ${MAX_SESSIONS} session IDs such as 0x1a2b, separated by commas`,
      })
      .describe(`Up to ${MAX_SESSIONS} session IDs, separated by commas.`),
  }),
  responses: {
    200: {
      doc: "By session ID. It omits the sessions that are not connected.",
      schema: AddressesResponse,
    },
  },
  run: ({ zk, servers, clientReports, exchange, query }) =>
    clientReports.run(exchange, async () => {
      const wanted = new Set(query.sessions.split(","));
      const { results, problems } = await servers.connections(zk);
      const found = [...results.values()].flatMap((all) => all.filter(({ session }) => wanted.has(session)));
      return jsonReply({ addresses: Object.fromEntries(found.map((each) => [each.session, each.address])), problems });
    }),
});

const MAX_PATHS = 1000;

export const ClientResponse = z.object({
  ...Client.omit({ ephemerals: true }).shape,
  ephemerals: z.array(z.string()).nullable().describe("Null if unknown."),
  watches: z.array(z.string()).nullable().describe("Null if unknown."),
  problems: Problems,
});

const client = route({
  operationId: "getClient",
  method: "GET",
  address: `${address}/clients/{session}`,
  summary: "Get the ephemeral nodes and watches of a session",
  responses: {
    200: {
      doc: `At most ${MAX_PATHS} paths of each, and only those whose parent you may list.`,
      schema: ClientResponse,
    },
  },
  run: ({ zk, servers, parameter, clientReports, exchange, admin, authorization, caller }) =>
    clientReports.run(exchange, async () => {
      const id = parameter("session");
      const access = { admin, authorization, caller: originOf(caller) };
      const [{ clients: all, isComplete, problems }, watched] = await Promise.all([
        servers.clients(zk, access),
        servers.watches(zk, access),
      ]);
      const matched = all.find(({ session }) => session === id);
      if (matched === undefined) {
        if (isComplete)
          throw new Problem(404, `Session ${id} does not exist.`, { members: { code: "SESSIONEXPIRED" } });
        const detail = `Session ${id} was not found, but the leader has not reported its sessions.`;
        throw new Problem(404, [detail, ...problems].join(" "));
      }
      const ephemerals = matched.ephemerals && (await visiblePaths(zk, matched.ephemerals.slice(0, MAX_PATHS)));
      const watches = servers.toClientPaths([...watched.results.values()].flatMap((paths) => paths.get(id) ?? []));
      return jsonReply({
        ...matched,
        ephemerals,
        hasHiddenEphemerals: matched.hasHiddenEphemerals || ephemerals?.length !== matched.ephemerals?.length,
        watches:
          watched.results.size === 0
            ? null
            : await visiblePaths(
                zk,
                watches
                  .sort()
                  .filter((path, at) => path !== watches[at - 1])
                  .slice(0, MAX_PATHS),
              ),
        problems: [...problems, ...watched.problems],
      });
    }),
});

const closeSession = route({
  operationId: "closeClient",
  method: "DELETE",
  address: `${address}/clients/{session}`,
  summary: "Close a client's session, which deletes its ephemeral nodes and releases its locks",
  responses: {
    204: { doc: "Closed. Requires the superuser." },
  },
  async run({ zk, servers, admin, parameter, authorization, caller }) {
    const query = { id: parameter("session") };
    await admin.run({
      method: "POST",
      command: "close_session",
      query,
      authorization,
      caller: originOf(caller),
    });
    servers.invalidate(zk);
    return { status: 204 };
  },
});

/** Routes that report on the servers and their clients, for the console and for monitoring scripts. */
export const ensembleRoutes = [view, metrics, clients, addresses, client, closeSession];
