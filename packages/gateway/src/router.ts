import { type Context, Hono } from "hono";
import { type Accounts, checkAdmitted } from "./accounts.ts";
import type { AdminServer } from "./admin-server.ts";
import { type ConsoleOptions, consoleHandler } from "./console.ts";
import { type GatewaySessions, sessionExpired } from "./gateway-sessions.ts";
import { PREFLIGHT, rejectConsoleWrite } from "./http/cors.ts";
import type { Env, Middleware, RequestHandler } from "./http/middleware.ts";
import { pathOf } from "./node-url.ts";
import { openApiDocument } from "./openapi.ts";
import type { OwnIdentity } from "./own-identity.ts";
import { Problem } from "./problem.ts";
import { jsonReply, type Reply } from "./reply.ts";
import { checkUrl, checkWriteHeaders, queryOf } from "./request-checks.ts";
import type { AnyRoute, TransferLeadership } from "./route.ts";
import { aclPreview } from "./routes/acl-preview.ts";
import { aclRoutes } from "./routes/acls.ts";
import { childRoutes } from "./routes/children.ts";
import { ensembleRoutes } from "./routes/ensemble.ts";
import { eventRoutes } from "./routes/events.ts";
import { health } from "./routes/health.ts";
import { historyRoutes } from "./routes/history.ts";
import { lockRoutes } from "./routes/locks.ts";
import { memberRoutes } from "./routes/members.ts";
import { multiRoutes } from "./routes/multi.ts";
import { nodeRoutes } from "./routes/nodes.ts";
import { recipeRoutes } from "./routes/recipes.ts";
import { sessionRoutes } from "./routes/sessions.ts";
import { signInRoutes } from "./routes/sign-ins.ts";
import { tenantRoutes } from "./routes/tenants.ts";
import type { Servers } from "./servers.ts";
import type { SignIns } from "./sign-ins.ts";
import { parseBody, validate } from "./validation.ts";
import type { WalkLimiter } from "./walk-limiter.ts";

const CHALLENGE = 'Basic realm="ZooKeeper", charset="UTF-8"';
/**
 * A larger JSON body is parsed only once the servers have accepted the caller's credentials. Smaller ones are not worth
 * the round trip, and include the sign-in of a caller that has no credentials yet.
 */
const LARGE_BODY_BYTES = 16 << 10;

type RequestContext = Context<Env>;

const routes: readonly AnyRoute[] = [
  ...nodeRoutes,
  ...childRoutes,
  ...aclRoutes,
  aclPreview,
  ...eventRoutes,
  ...multiRoutes,
  ...sessionRoutes,
  ...lockRoutes,
  ...recipeRoutes,
  ...ensembleRoutes,
  ...memberRoutes,
  ...tenantRoutes,
  ...historyRoutes,
  ...signInRoutes,
  health,
];

export interface RouterOptions {
  readonly accounts: Accounts;
  /** Undefined if the gateway connects without credentials. */
  readonly ownIdentity: OwnIdentity | undefined;
  readonly sessions: GatewaySessions;
  readonly servers: Servers;
  readonly admin: AdminServer;
  readonly transferLeadership: TransferLeadership | undefined;
  readonly signIns: SignIns;
  readonly walks: WalkLimiter;
  readonly logReads: WalkLimiter;
  readonly clientReports: WalkLimiter;
  /** Undefined if the console is disabled. */
  readonly console: ConsoleOptions | undefined;
  readonly middleware: Middleware;
}

/** Builds the gateway's router: the /v1 routes, the OpenAPI document and the console. */
export function createRouter(options: RouterOptions): Hono<Env> {
  const { middleware, console } = options;
  const router = new Hono<Env>();
  const serve = (handler: RequestHandler) => middleware.serve(handler, errorReply);
  for (const route of routes) {
    const address = route.address.replace(/\{(\w+)\}/g, ":$1") + (route.takesNodePath === true ? "/*" : "");
    router.on(route.method, address, serve(handlerOf(route, options)));
  }
  const document = jsonReply(openApiDocument(routes));
  router.get(
    "/v1/openapi.json",
    serve(() => document),
  );
  if (console !== undefined) router.on("GET", ["/", "/console/*"], serve(consoleHandler(console)));
  const checkHealth = handlerOf(health, options);
  router.notFound(
    serve((c, exchange, caller) => {
      checkUrl(c.env.incoming.url ?? "");
      if (c.req.method !== "OPTIONS") return noRouteProblem(c).toReply();
      if ("access-control-request-method" in c.env.incoming.headers) return PREFLIGHT;
      // HAProxy's checks use OPTIONS and the path / unless they are configured otherwise.
      const isHealthCheck = c.req.path === "/" || c.req.path === health.address;
      return isHealthCheck ? checkHealth(c, exchange, caller) : noRouteProblem(c).toReply();
    }),
  );
  router.onError((error, c) => middleware.problemOf(error, c).toResponse());
  return router;
}

/**
 * Creates the handler of a route. It selects the session named by `Zookeeper-Session`, or else the caller's shared
 * session, and only then parses the body and runs the route.
 */
function handlerOf(
  route: AnyRoute,
  {
    accounts,
    ownIdentity,
    sessions,
    servers,
    admin,
    transferLeadership,
    signIns,
    walks,
    logReads,
    clientReports,
    console,
  }: RouterOptions,
): RequestHandler {
  const isRead = route.method === "GET";
  const isAllowedForConsole = isRead || route.isSafe === true || console?.isWritable !== false;
  let defaults: unknown;
  // It throws for each request to a route that has a required parameter.
  const defaultQuery = () => (defaults ??= validate(route.query, {}, "The query"));
  return async (c, exchange, caller) => {
    const { url = "", headers } = c.env.incoming;
    if (!isAllowedForConsole) rejectConsoleWrite(headers);
    checkUrl(url);
    if (!isRead) checkWriteHeaders(route, headers);
    const path = route.takesNodePath === true ? pathOf(c.req.path.slice(route.address.length), { isRead }) : "/";
    const query = url.includes("?") ? validate(route.query, queryOf(url), "The query") : defaultQuery();
    const hasBody = (headers["content-length"] ?? "0") !== "0" || "transfer-encoding" in headers;
    const bytes = route.body !== undefined || hasBody ? await exchange.body(route) : undefined;
    if (route.body === undefined && bytes !== undefined && bytes.length > 0) {
      throw new Problem(
        400,
        `${route.method} ${route.address} takes no body. See /v1/openapi.json for its parameters.`,
      );
    }
    const { cookie: cookies } = headers;
    const { header } = exchange;
    const authorization = headers.authorization ?? signIns.find(cookies)?.authorization;
    if (ownIdentity !== undefined && route.isStatus !== true)
      await ownIdentity.check(() => accounts.of(authorization, caller).zk);
    const id = header("zookeeper-session");
    const session = id === undefined ? undefined : sessions.use(id);
    if (id !== undefined && session === undefined) throw sessionExpired();
    const account = session?.account ?? accounts.of(authorization, caller);
    const { zk, feeds } = account;
    const parameter = (name: string) => c.req.param(name) ?? "";
    account.activeRequests++;
    try {
      let body: unknown = bytes;
      if (bytes !== undefined && typeof route.body === "object") {
        if (bytes.length > LARGE_BODY_BYTES) await checkAdmitted(zk);
        body = parseBody(route.body, bytes, (size) => exchange.reserveMemory(size));
      }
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
        clientReports,
        caller,
        accounts,
        feeds,
        sessions,
        servers,
        admin,
        transferLeadership,
        signIns,
        cookies,
        authorization,
        console,
      });
    } catch (error) {
      throw id !== undefined && sessions.find(id) === undefined ? sessionExpired() : error;
    } finally {
      account.activeRequests--;
    }
  };
}

function noRouteProblem(c: RequestContext): Problem {
  const matching = routes.filter(
    ({ address, takesNodePath }) =>
      `${c.req.path}/`.startsWith(`${address.replace(/\{.*/, "")}/`.replace("//", "/")) &&
      (takesNodePath === true || c.req.path === address),
  );
  if (matching.length === 0) {
    return new Problem(404, `No endpoint matches ${c.req.path}. See /v1/openapi.json for the available endpoints.`);
  }
  const allow = matching.map(({ method }) => method).join(", ");
  return new Problem(405, `Method ${c.req.method} is not allowed here. Allowed methods: ${allow}.`, {
    headers: { allow },
  });
}

/** Converts a problem to a reply. NOAUTH for a caller without credentials becomes 401 with a challenge. */
function errorReply(problem: Problem, c: RequestContext): Reply {
  const { authorization, "sec-fetch-dest": destination } = c.env.incoming.headers;
  const { members = {} } = problem.extras;
  const needsCredentials = members["code"] === "NOAUTH" && authorization === undefined;
  if (problem.status !== 401 && !needsCredentials) return problem.toReply();
  // Omit the challenge for script requests, where it would make the browser open its own password prompt.
  const headers = destination === "empty" ? {} : { "www-authenticate": CHALLENGE };
  return new Problem(401, problem.message, { members, headers }).toReply();
}
