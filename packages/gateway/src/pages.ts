import { type Context, Hono } from "hono";
import type { z } from "zod";
import type { Accounts } from "./accounts.ts";
import type { AdminServer } from "./admin-server.ts";
import { type ConsoleOptions, consolePage } from "./console.ts";
import { contribPages } from "./contrib/pages.ts";
import { pathOf } from "./node-address.ts";
import { openApiDocument } from "./openapi.ts";
import { PREFLIGHT, refuseConsole } from "./port/cors.ts";
import type { Env, Page, Reception } from "./port/reception.ts";
import { Problem } from "./problem.ts";
import { jsonAnswer, type Reply } from "./reply.ts";
import type { AnyRoute } from "./route.ts";
import { aclRoutes } from "./routes/acls.ts";
import { childRoutes } from "./routes/children.ts";
import { ensembleRoutes } from "./routes/ensemble.ts";
import { eventRoutes } from "./routes/events.ts";
import { historyRoutes } from "./routes/history.ts";
import { lockRoutes } from "./routes/locks.ts";
import { memberRoutes } from "./routes/members.ts";
import { multiRoutes } from "./routes/multi.ts";
import { nodeRoutes } from "./routes/nodes.ts";
import { sessionRoutes } from "./routes/sessions.ts";
import { signInRoutes } from "./routes/sign-ins.ts";
import type { Servers } from "./servers.ts";
import { type Sessions, sessionOver } from "./sessions.ts";
import type { SignIns } from "./sign-ins.ts";
import type { WalkLimiter } from "./walk-limiter.ts";

const CHALLENGE = 'Basic realm="ZooKeeper", charset="UTF-8"';

type Asking = Context<Env>;

export const routes: readonly AnyRoute[] = [
  ...nodeRoutes,
  ...childRoutes,
  ...aclRoutes,
  ...eventRoutes,
  ...multiRoutes,
  ...sessionRoutes,
  ...lockRoutes,
  ...ensembleRoutes,
  ...memberRoutes,
  ...historyRoutes,
  ...signInRoutes,
];

export interface PagesOptions {
  readonly accounts: Accounts;
  readonly sessions: Sessions;
  readonly servers: Servers;
  readonly admin: AdminServer;
  readonly signIns: SignIns;
  readonly walks: WalkLimiter;
  readonly logReads: WalkLimiter;
  /** Whether /znodes/v1 may respond with JSONP. */
  readonly allowsJsonp: boolean;
  /** Undefined if the console is disabled. */
  readonly console: ConsoleOptions | undefined;
  readonly reception: Reception;
}

/** Builds the gateway's router: the /v1 routes, the OpenAPI document, Apache's REST interface and the console. */
export function pagesOf(options: PagesOptions): Hono<Env> {
  const { accounts, sessions, reception, console, allowsJsonp } = options;
  const pages = new Hono<Env>();
  const serve = (page: Page) => reception.serve(page, refusalOf);
  for (const route of routes) {
    const address = route.address.replace(/\{(\w+)\}/g, ":$1") + (route.ofNode === true ? "/*" : "");
    pages.on(route.method, address, serve(pageOf(route, options)));
  }
  const document = jsonAnswer(openApiDocument(routes));
  pages.get(
    "/v1/openapi.json",
    serve(() => document),
  );
  pages.route(
    "/",
    contribPages({ accounts, sessions, reception, allowsJsonp, isConsoleWritable: console?.isWritable !== false }),
  );
  if (console !== undefined) pages.on("GET", ["/", "/console/*"], serve(consolePage(console)));
  const isPreflight = (c: Asking) =>
    c.req.method === "OPTIONS" && "access-control-request-method" in c.env.incoming.headers;
  pages.notFound(serve((c) => (isPreflight(c) ? PREFLIGHT : missing(c).toReply())));
  pages.onError((error, c) => reception.problemOf(error, c).toResponse());
  return pages;
}

/**
 * Creates the handler of a route. It validates the request, then runs the route in the session named by
 * `Zookeeper-Session`, or else in the caller's shared session.
 */
function pageOf(
  route: AnyRoute,
  { accounts, sessions, servers, admin, signIns, walks, logReads, console }: PagesOptions,
): Page {
  const isForConsole = route.method === "GET" || route.isSafe === true || console?.isWritable !== false;
  const defaults = checked(route.query, {}, "The query");
  return async (c, exchange, caller) => {
    const { url = "", headers } = c.env.incoming;
    if (!isForConsole) refuseConsole(headers);
    const path = route.ofNode === true ? pathOf(c.req.path.slice(route.address.length)) : "/";
    const query = url.includes("?") ? checked(route.query, c.req.query(), "The query") : defaults;
    const body = route.body === undefined ? undefined : bodyOf(route.body, await exchange.body());
    const { cookie: cookies } = headers;
    const { header } = exchange;
    const authorization = headers.authorization ?? signIns.find(cookies)?.authorization;
    const id = header("zookeeper-session");
    const session = id === undefined ? undefined : sessions.use(id);
    if (id !== undefined && session === undefined) throw sessionOver();
    const account = session?.account ?? accounts.of(authorization, caller);
    const { zk, feeds } = account;
    const parameter = (name: string) => c.req.param(name) ?? "";
    account.users++;
    try {
      return await route.run({
        zk,
        path,
        query,
        body,
        header,
        parameter,
        session,
        exchange,
        walks,
        logReads,
        caller,
        accounts,
        feeds,
        sessions,
        servers,
        admin,
        signIns,
        cookies,
        authorization,
        console,
      });
    } catch (error) {
      throw id !== undefined && sessions.find(id) === undefined ? sessionOver() : error;
    } finally {
      account.users--;
    }
  };
}

function bodyOf(schema: z.ZodType | "bytes", bytes: Buffer): unknown {
  if (schema === "bytes") return bytes;
  let value: unknown;
  try {
    value = JSON.parse(bytes.toString("utf8"));
  } catch (error) {
    throw new Problem(400, `The body is not JSON: ${(error as Error).message}`);
  }
  return checked(schema, value, "The body");
}

/** The maximum number of validation errors in one response. */
const MAX_ISSUES = 10;

function checked(schema: z.ZodType | undefined, value: unknown, what: string): unknown {
  const result = schema?.safeParse(value);
  if (result === undefined || result.success) return result?.data;
  const issues = result.error.issues.slice(0, MAX_ISSUES).map(({ path, message }) => ({ at: path.join("."), message }));
  const sentences = issues.map(({ at, message }) => (at === "" ? message : `${at}: ${message}`));
  throw new Problem(400, `${what} is invalid. ${sentences.join("; ")}`, { members: { issues } });
}

function missing(c: Asking): Problem {
  const here = routes.filter(
    ({ address, ofNode }) =>
      `${c.req.path}/`.startsWith(`${address.replace(/\{.*/, "")}/`.replace("//", "/")) &&
      (ofNode === true || c.req.path === address),
  );
  if (here.length === 0) {
    return new Problem(404, `No endpoint matches ${c.req.path}. See /v1/openapi.json for the available endpoints.`);
  }
  const allow = here.map(({ method }) => method).join(", ");
  return new Problem(405, `Method ${c.req.method} is not allowed here. Allowed methods: ${allow}.`, {
    headers: { allow },
  });
}

/** Converts a problem to a reply. NOAUTH for a caller without credentials becomes 401 with a challenge. */
function refusalOf(problem: Problem, c: Asking): Reply {
  const { authorization, "sec-fetch-dest": destination } = c.env.incoming.headers;
  const { members = {} } = problem.more;
  const mayProveMore = members["code"] === "NOAUTH" && authorization === undefined;
  if (problem.status !== 401 && !mayProveMore) return problem.toReply();
  // Omit the challenge for script requests, where it would make the browser open its own password prompt.
  const headers = destination === "empty" ? {} : { "www-authenticate": CHALLENGE };
  return new Problem(401, problem.message, { members, headers }).toReply();
}
