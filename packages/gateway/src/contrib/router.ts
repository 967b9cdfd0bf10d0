import { CreateMode, type Stat, type ZooKeeper } from "@vivarium/client";
import { adviceFor } from "@vivarium/core/base";
import { type Context, type Handler, Hono } from "hono";
import type { Accounts } from "../accounts.ts";
import type { GatewaySessions } from "../gateway-sessions.ts";
import { rejectConsoleWrite } from "../http/cors.ts";
import type { HttpExchange } from "../http/http-exchange.ts";
import type { Env, Middleware, RequestHandler } from "../http/middleware.ts";
import { childOf, nodeUrl as nodeAddress, pathOf } from "../node-url.ts";
import { Problem } from "../problem.ts";
import type { Reply } from "../reply.ts";
import { bytesOfNames } from "../walk.ts";
import { contentTypeOf, type Fields, type Format, negotiateFormat, serialize } from "./formats.ts";

const ZNODES = "/znodes/v1";
const SESSIONS = "/sessions/v1";
const DEFAULT_EXPIRE_S = 5;

const requestedFormat = (c: Context): Format => negotiateFormat(c.req.header("accept"));

export interface ContribOptions {
  readonly accounts: Accounts;
  readonly sessions: GatewaySessions;
  readonly middleware: Middleware;
  readonly isConsoleWritable: boolean;
}

/**
 * Implements version 2 of Apache ZooKeeper's contrib REST interface, /znodes/v1/PATH and /sessions/v1/ID, for existing
 * clients.
 */
export function contribRouter({ accounts, sessions, middleware, isConsoleWritable }: ContribOptions): Hono<Env> {
  const router = new Hono<Env>();
  const serve = (handler: RequestHandler) =>
    middleware.serve((c, exchange, caller) => {
      if (!isConsoleWritable && !["GET", "HEAD"].includes(c.req.method)) rejectConsoleWrite(c.env.incoming.headers);
      return handler(c, exchange, caller);
    }, errorReply);

  /** Wraps a handler so that it runs in the session named by `?session=`, or else in the caller's shared session. */
  const withClient = (
    handle: (c: Context, request: { zk: ZooKeeper; path: string; exchange: HttpExchange }) => Promise<Reply>,
  ) =>
    serve((c, exchange, caller) => {
      const id = c.req.query("session") ?? "";
      const path = pathOf(c.req.path.slice(ZNODES.length));
      const account = id === "" ? accounts.of(exchange.header("authorization"), caller) : sessions.use(id)?.account;
      if (account === undefined) throw new Problem(401, `session ${id} not found`);
      account.activeRequests++;
      return handle(c, { zk: account.zk, path, exchange }).finally(() => account.activeRequests--);
    });

  router.get(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path, exchange }) => {
      if (c.req.method === "HEAD") return headReply(c, await zk.exists(path));
      if (c.req.query("view") === "children") {
        const children: string[] = [];
        for await (const page of zk.listChildren(path).pages()) {
          exchange.reserveMemory(bytesOfNames(page.children));
          for (const name of page.children) children.push(name);
        }
        const uri = requestUrl(c);
        const template = `${uri.replace(/\/$/, "")}/{child}`;
        return formatReply(c, "child", { path, uri, child_uri_template: template, children });
      }
      const { data, stat } = await zk.getData(path);
      if (requestedFormat(c) === "octet") return octets(data);
      const isText = c.req.query("dataformat") === "utf8";
      const field = isText ? { dataUtf8: data?.toString("utf8") } : { data64: data?.toString("base64") };
      return formatReply(c, "stat", { path, uri: requestUrl(c), ...field, ...stat });
    }),
  );

  router.put(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path, exchange }) => {
      const stat = await zk.setData(path, await dataOf(c, exchange), { version: versionOf(c, path) });
      if (requestedFormat(c) === "octet") return { status: 204 };
      return formatReply(c, "stat", { path, uri: requestUrl(c), ...stat });
    }),
  );

  router.post(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path: parent, exchange }) => {
      const operation = c.req.query("op") ?? "create";
      const path = childOf(parent, c.req.query("name") ?? "");
      if (operation !== "create") throw new Problem(400, `${path} bad operation ${operation}`);
      const created = await zk.create(path, await dataOf(c, exchange), { mode: modeOf(c) });
      const location = new URL(nodeAddress(ZNODES, created.path), c.req.url).href;
      return formatReply(c, "path", { path: created.path, uri: requestUrl(c) }, { status: 201, headers: { location } });
    }),
  );

  router.delete(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path }) => {
      await zk.delete(path, { version: versionOf(c, path) });
      return { status: 204 };
    }),
  );

  return router.route("/", sessionRouter({ accounts, sessions }, serve));
}

function sessionRouter(
  { accounts, sessions }: Pick<ContribOptions, "accounts" | "sessions">,
  serve: (handler: RequestHandler) => Handler<Env>,
): Hono<Env> {
  const router = new Hono<Env>();
  router.post(
    `${SESSIONS}/*`,
    serve(async (c, exchange, caller) => {
      const operation = c.req.query("op");
      if (operation !== "create") throw new Problem(400, `bad operation ${operation}`);
      const seconds = Number(c.req.query("expire") ?? DEFAULT_EXPIRE_S);
      if (!Number.isInteger(seconds) || seconds < 1 || seconds > 1_000_000) throw new Problem(400, "bad expire");
      const connect = () => accounts.openDedicated(c.req.header("authorization"), caller, seconds * 1000);
      const { id } = await sessions.open(exchange.client, connect, seconds * 1000);
      const uri = `${requestUrl(c).replace(/\/$/, "")}/${id}`;
      return formatReply(c, "session", { id, uri }, { status: 201, headers: { location: uri } });
    }),
  );

  router.put(
    `${SESSIONS}/:id`,
    serve((c) => {
      const id = c.req.param("id") ?? "";
      if (!sessions.heartbeat(id)) throw new Problem(404, `${id} not found`);
      return { status: 200 };
    }),
  );

  router.delete(
    `${SESSIONS}/:id`,
    serve(async (c) => {
      await sessions.close(c.req.param("id") ?? "");
      return { status: 204 };
    }),
  );
  return router;
}

function errorReply({ message: detail, status, extras: { headers = {} } }: Problem, c: Context): Reply {
  const message = adviceFor("apacheRest", detail, "rest");
  return formatReply(c, "error", { request: `${c.req.method} ${c.req.path}`, message }, { status, headers });
}

function headReply(c: Context, stat: Stat | null): Reply {
  if (stat === null) return { status: 404 };
  return { status: requestedFormat(c) === "octet" ? 204 : 200 };
}

function octets(data: Buffer | null): Reply {
  if (data === null) return { status: 204 };
  return { status: 200, headers: { "content-type": "application/octet-stream" }, body: data };
}

function formatReply(
  c: Context,
  name: string,
  fields: Fields,
  { status, headers: extraHeaders }: Reply = { status: 200 },
): Reply {
  const format = requestedFormat(c);
  const headers = { "content-type": contentTypeOf(format), ...extraHeaders };
  if (format === "octet") return { status, headers, body: textOf(name, fields) };
  return { status, headers, body: serialize(name, fields, format) };
}

function textOf(name: string, { path = "", request = "", message = "" }: Fields): string {
  return name === "error" ? `Request ${request} failed due to ${message}` : String(path);
}

/** The request URL without its query. */
function requestUrl(c: Context): string {
  return c.req.url.replace(/[?#].*$/, "");
}

async function dataOf(c: Context, exchange: HttpExchange): Promise<Buffer | null> {
  return c.req.query("null") === "true" ? null : exchange.body();
}

function versionOf(c: Context, path: string): number {
  const version = c.req.query("version") ?? "-1";
  if (!/^-?\d{1,10}$/.test(version)) throw new Problem(400, `${path} bad version ${version}`);
  return Number(version);
}

function modeOf(c: Context): CreateMode {
  const isSequential = c.req.query("sequence") === "true";
  if (c.req.query("ephemeral") !== "true") {
    return isSequential ? CreateMode.PERSISTENT_SEQUENTIAL : CreateMode.PERSISTENT;
  }
  if ((c.req.query("session") ?? "") === "") throw new Problem(400, "an ephemeral node needs a session");
  return isSequential ? CreateMode.EPHEMERAL_SEQUENTIAL : CreateMode.EPHEMERAL;
}
