/** The servers behind the gateway and the clients that they have: for consoles, and for scripts that watch. */

import { z } from "zod";
import { guestOf } from "../port/callers.ts";
import { Problem } from "../problem.ts";
import { jsonAnswer } from "../reply.ts";
import { route, wholeNumber } from "../route.ts";
import { visiblePaths } from "../visible-paths.ts";

const address = "/v1/ensemble";
const number = z.number().nullable();

const Problems = z.array(z.string()).describe("What is wrong, or could not be told, as sentences.");
const Server = z.object({
  id: number.describe("Null for one that runs alone."),
  role: z.enum(["participant", "observer"]).nullable().describe("participant: it votes."),
  state: z.string().describe("leader, follower, observer, standalone, read-only, not serving, no answer or unknown."),
  isServing: z.boolean(),
  client: z.string().nullable().describe("Where clients reach it."),
  zxid: number.describe("Of the last transaction that it has."),
  epoch: number,
  lag: number.describe("Transactions that the leader has and it has not."),
  responseTimeMs: number,
  lastContactMs: number.describe("Milliseconds since 1970."),
  problem: z.string().nullable(),
});

const view = route({
  method: "GET",
  address,
  summary: "Who belongs to the ensemble, and how each server is",
  answers: {
    200: {
      doc: "Also without a quorum: then of the servers that the gateway was given.",
      schema: z.object({
        version: number.describe("Of the configuration."),
        servers: z.array(Server),
        problems: Problems,
      }),
    },
  },
  async run({ zk, servers }) {
    const { config, servers: seen, problems } = await servers.view(zk);
    return jsonAnswer({ version: config?.version ?? null, servers: seen, problems });
  },
});

const figures = route({
  method: "GET",
  address: `${address}/figures`,
  summary: "What each server counts and measures, by the names of `mntr`",
  answers: {
    200: {
      doc: "docs/metrics.md tells what they mean.",
      schema: z.object({
        atMs: z.number().describe("Milliseconds since 1970."),
        servers: z.array(
          z.object({
            client: z.string().nullable(),
            id: number,
            figures: z.record(z.string(), z.union([z.number(), z.string()])),
          }),
        ),
        problems: Problems,
      }),
    },
  },
  async run({ zk, servers }) {
    const { told, problems } = await servers.figures(zk);
    const all = [...told].map(([{ client, id }, counted]) => ({ client, id, figures: counted }));
    return jsonAnswer({ atMs: Date.now(), servers: all, problems });
  },
});

const Client = z.object({
  session: z.string(),
  server: z.string().nullable().describe("Null while it is connected to none."),
  address: z.string().nullable(),
  timeoutMs: number,
  connectedMs: number.describe("Milliseconds since 1970."),
  received: number.describe("Packets that the server has had from it."),
  sent: number,
  queued: number.describe("Requests that wait for their answers."),
  averageMs: number.describe("Of one request."),
  longestMs: number,
  ephemerals: z.int().describe("Nodes that go with it."),
});

const clients = route({
  method: "GET",
  address: `${address}/clients`,
  summary: "Sessions of all clients of the ensemble, with what is theirs",
  query: z.strictObject({
    find: z.string().default("").describe("Only those whose id, address or ephemeral nodes have this text."),
    limit: wholeNumber(1, 100_000).default(1000),
  }),
  answers: {
    200: {
      doc: "Those with the most ephemeral nodes first.",
      schema: z.object({ total: z.int(), clients: z.array(Client), problems: Problems }),
    },
  },
  async run({ zk, servers, walks, exchange, query: { find, limit } }) {
    const { clients: all, problems } = await servers.clients(zk);
    // Searching in paths that the caller may not list would reveal them letter by letter.
    const matching =
      find === "" ? [] : all.flatMap(({ ephemerals }) => ephemerals.filter((path) => path.includes(find)));
    const visible = new Set(matching.length === 0 ? [] : await walks.run(exchange, () => visiblePaths(zk, matching)));
    const found = all.filter(
      ({ session, address: from, ephemerals }) =>
        session.includes(find) || from?.includes(find) === true || ephemerals.some((path) => visible.has(path)),
    );
    found.sort((a, b) => b.ephemerals.length - a.ephemerals.length);
    const shown = found.slice(0, limit).map((client) => ({ ...client, ephemerals: client.ephemerals.length }));
    return jsonAnswer({ total: found.length, clients: shown, problems });
  },
});

const MAX_PATHS = 1000;

const client = route({
  method: "GET",
  address: `${address}/clients/{session}`,
  summary: "One session: its ephemeral nodes and watches",
  answers: {
    200: {
      doc: `At most ${MAX_PATHS} paths of each, and only those whose parent you may list.`,
      schema: z.object({
        ...Client.omit({ ephemerals: true }).shape,
        ephemerals: z.array(z.string()),
        watches: z.array(z.string()),
        problems: Problems,
      }),
    },
  },
  async run({ zk, servers, parameter }) {
    const id = parameter("session");
    const [{ clients: all, problems }, watched] = await Promise.all([servers.clients(zk), servers.watches(zk)]);
    const found = all.find(({ session }) => session === id);
    if (found === undefined) throw new Problem(404, `There is no session ${id}. ${problems.join(" ")}`.trim());
    const watches = servers.here([...watched.told.values()].flatMap((paths) => paths.get(id) ?? []));
    return jsonAnswer({
      ...found,
      ephemerals: await visiblePaths(zk, found.ephemerals.slice(0, MAX_PATHS)),
      watches: await visiblePaths(zk, [...new Set(watches)].sort().slice(0, MAX_PATHS)),
      problems: [...problems, ...watched.problems],
    });
  },
});

const end = route({
  method: "DELETE",
  address: `${address}/clients/{session}`,
  summary: "Ends somebody's session: its ephemeral nodes and locks go",
  answers: {
    204: { doc: "It ends. Needs the superuser, or an identity that the ACL of / names with all permissions." },
  },
  async run({ zk, servers, admin, parameter, authorization, caller }) {
    const query = { id: parameter("session") };
    await admin.ask({
      method: "POST",
      command: "close_session",
      query,
      authorization,
      caller: guestOf(caller),
    });
    servers.askAgain(zk);
    return { status: 204 };
  },
});

export const ensembleRoutes = [view, figures, clients, client, end];
