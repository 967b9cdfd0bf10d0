import { CreateMode, type Stat, type ZooKeeper } from "@vivarium/client";
import { type Context, type Handler, Hono } from "hono";
import type { Accounts } from "../accounts.ts";
import { childOf, addressOf as nodeAddress, pathOf } from "../node-address.ts";
import { refuseConsole } from "../port/cors.ts";
import type { Exchange } from "../port/exchange.ts";
import type { Env, Page, Reception } from "../port/reception.ts";
import { Problem } from "../problem.ts";
import type { Reply } from "../reply.ts";
import type { Sessions } from "../sessions.ts";
import { contentTypeOf, type Fields, type Form, formOf, written } from "./forms.ts";

const ZNODES = "/znodes/v1";
const SESSIONS = "/sessions/v1";
const DEFAULT_EXPIRE_S = 5;

/** Requests that may get a JSONP response. */
const jsonpRequests = new WeakSet<Context>();
const formAsked = (c: Context): Form => formOf(c.req.header("accept"), jsonpRequests.has(c));

export interface ContribOptions {
  readonly accounts: Accounts;
  readonly sessions: Sessions;
  readonly reception: Reception;
  readonly isConsoleWritable: boolean;
  /** JSONP is a script, which a page of another site can include. */
  readonly allowsJsonp: boolean;
}

/**
 * Implements version 2 of Apache ZooKeeper's contrib REST interface, /znodes/v1/PATH and /sessions/v1/ID, for existing
 * clients.
 */
export function contribPages({
  accounts,
  sessions,
  reception,
  isConsoleWritable,
  allowsJsonp,
}: ContribOptions): Hono<Env> {
  const pages = new Hono<Env>();
  const serve = (page: Page) =>
    reception.serve((c, exchange, caller) => {
      if (allowsJsonp) jsonpRequests.add(c);
      if (!isConsoleWritable && !["GET", "HEAD"].includes(c.req.method)) refuseConsole(c.env.incoming.headers);
      return page(c, exchange, caller);
    }, refusalOf);

  /** Wraps a handler so that it runs in the session named by `?session=`, or else in the caller's shared session. */
  const withClient = (
    work: (c: Context, asked: { zk: ZooKeeper; path: string; exchange: Exchange }) => Promise<Reply>,
  ) =>
    serve((c, exchange, caller) => {
      const id = c.req.query("session") ?? "";
      const path = pathOf(c.req.path.slice(ZNODES.length));
      const account = id === "" ? accounts.of(exchange.header("authorization"), caller) : sessions.use(id)?.account;
      if (account === undefined) throw new Problem(401, `session ${id} not found`);
      account.users++;
      return work(c, { zk: account.zk, path, exchange }).finally(() => account.users--);
    });

  pages.get(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path }) => {
      if (c.req.method === "HEAD") return existing(c, await zk.exists(path));
      if (c.req.query("view") === "children") {
        const { children } = await zk.getChildren(path);
        const uri = addressOf(c);
        const template = `${uri.replace(/\/$/, "")}/{child}`;
        return answer(c, "child", { path, uri, child_uri_template: template, children });
      }
      const { data, stat } = await zk.getData(path);
      if (formAsked(c) === "octet") return octets(data);
      const isText = c.req.query("dataformat") === "utf8";
      const field = isText ? { dataUtf8: data?.toString("utf8") } : { data64: data?.toString("base64") };
      return answer(c, "stat", { path, uri: addressOf(c), ...field, ...stat });
    }),
  );

  pages.put(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path, exchange }) => {
      const stat = await zk.setData(path, await dataOf(c, exchange), { version: versionOf(c, path) });
      if (formAsked(c) === "octet") return { status: 204 };
      return answer(c, "stat", { path, uri: addressOf(c), ...stat });
    }),
  );

  pages.post(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path: parent, exchange }) => {
      const operation = c.req.query("op") ?? "create";
      const path = childOf(parent, c.req.query("name") ?? "");
      if (operation !== "create") throw new Problem(400, `${path} bad operation ${operation}`);
      const created = await zk.create(path, await dataOf(c, exchange), { mode: modeOf(c) });
      const location = new URL(nodeAddress(ZNODES, created.path), c.req.url).href;
      return answer(c, "path", { path: created.path, uri: addressOf(c) }, { status: 201, headers: { location } });
    }),
  );

  pages.delete(
    `${ZNODES}/*`,
    withClient(async (c, { zk, path }) => {
      await zk.delete(path, { version: versionOf(c, path) });
      return { status: 204 };
    }),
  );

  return pages.route("/", sessionPages({ accounts, sessions }, serve));
}

function sessionPages(
  { accounts, sessions }: Pick<ContribOptions, "accounts" | "sessions">,
  serve: (page: Page) => Handler<Env>,
): Hono<Env> {
  const pages = new Hono<Env>();
  pages.post(
    `${SESSIONS}/*`,
    serve(async (c, exchange, caller) => {
      const operation = c.req.query("op");
      if (operation !== "create") throw new Problem(400, `bad operation ${operation}`);
      const seconds = Number(c.req.query("expire") ?? DEFAULT_EXPIRE_S);
      if (!Number.isInteger(seconds) || seconds < 1 || seconds > 1_000_000) throw new Problem(400, "bad expire");
      const connect = () => accounts.openOwn(c.req.header("authorization"), caller, seconds * 1000);
      const { id } = await sessions.open(exchange.client, connect, seconds * 1000);
      const uri = `${addressOf(c).replace(/\/$/, "")}/${id}`;
      return answer(c, "session", { id, uri }, { status: 201, headers: { location: uri } });
    }),
  );

  pages.put(
    `${SESSIONS}/:id`,
    serve((c) => {
      const id = c.req.param("id") ?? "";
      if (!sessions.heartbeat(id)) throw new Problem(404, `${id} not found`);
      return { status: 200 };
    }),
  );

  pages.delete(
    `${SESSIONS}/:id`,
    serve(async (c) => {
      await sessions.close(c.req.param("id") ?? "");
      return { status: 204 };
    }),
  );
  return pages;
}

function refusalOf({ message, status, more: { headers = {} } }: Problem, c: Context): Reply {
  return answer(c, "error", { request: `${c.req.method} ${c.req.path}`, message }, { status, headers });
}

function existing(c: Context, stat: Stat | null): Reply {
  if (stat === null) return { status: 404 };
  return { status: formAsked(c) === "octet" ? 204 : 200 };
}

function octets(data: Buffer | null): Reply {
  if (data === null) return { status: 204 };
  return { status: 200, headers: { "content-type": "application/octet-stream" }, body: data };
}

function answer(c: Context, name: string, fields: Fields, { status, headers: more }: Reply = { status: 200 }): Reply {
  const form = formAsked(c);
  const callback = c.req.query("callback");
  // Allow only word characters in the callback name, to prevent script injection.
  const isName = callback === undefined || /^\w{1,100}$/.test(callback);
  const headers = { "content-type": contentTypeOf(form), ...more };
  if (form === "octet") return { status, headers, body: textOf(name, fields) };
  return { status, headers, body: written(name, fields, form, isName ? callback : undefined) };
}

function textOf(name: string, { path = "", request = "", message = "" }: Fields): string {
  return name === "error" ? `Request ${request} failed due to ${message}` : String(path);
}

/** The request URL without its query. */
function addressOf(c: Context): string {
  return c.req.url.replace(/[?#].*$/, "");
}

async function dataOf(c: Context, exchange: Exchange): Promise<Buffer | null> {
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
