/** Requests every gateway route and admin command. The server lists them itself, so new ones are included. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import { type Attacker, SUPERUSER, times } from "./attacker.ts";
import type { Stored } from "./stored-data.ts";

/** The server may disconnect other clients from an address that uses much memory. */
const ADDRESS = "127.0.3.1";
/** How many copies of a GET are sent at once. */
const CONCURRENT = 4;
/** How long the test waits for a response, and for the less important variants of a GET. */
const LONG_MS = 10_000;
const BRIEF_MS = 500;
/** The order in which the data survives longest. */
const METHODS = ["get", "post", "put", "delete"];

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required?: boolean;
  readonly schema: { readonly enum?: readonly string[]; readonly maximum?: number };
}

interface Operation {
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly content: object };
}

/** Values for the parameters whose schema does not give a useful one. */
const VALUES: Readonly<Record<string, string>> = {
  name: "dead-0000000000",
  session: "0x1",
  sessions: "0x1",
  id: "00000000-0000-0000-0000-000000000000",
  wait: "0",
};

/** The JSON bodies that name a path, by route. Any other route gets an empty object. */
const BODIES: Readonly<Record<string, (path: string) => object>> = {
  "/v1/acl/{path}": () => ({ acl: [{ scheme: "world", id: "anyone", perms: "rwcda" }] }),
  "/v1/acl-preview/{path}": () => ({ ids: [{ scheme: "digest", id: "user" }] }),
  "/v1/events": (path) => ({ paths: [path] }),
  "/v1/multi": (path) => ({
    operations: times(Math.min(10_000, Math.ceil(500_000 / path.length)), () => ({ op: "check", path, version: 0 })),
  }),
};

interface Call {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
  readonly body?: string | undefined;
}

async function open(port: number, path: string, { method = "get", headers = {}, body, signal }: Call = {}) {
  const sent = request({
    host: "127.0.0.1",
    localAddress: ADDRESS,
    port,
    path,
    method,
    headers,
    signal,
    agent: false,
  }).on("error", () => {});
  const [response] = await once(sent.end(body), "response");
  return response as IncomingMessage;
}

/**
 * Discards the response. The server may refuse the request or close the connection.
 *
 * @throws Error if the status reports a bug.
 */
async function call(port: number, path: string, options: Call): Promise<void> {
  const response = await open(port, path, options).catch(() => undefined);
  if (response === undefined) return;
  if (response.statusCode === 500) {
    throw new Error(`${options.method} ${path.slice(0, 200)} has status 500: ${(await text(response)).slice(0, 500)}`);
  }
  if (response.headers["content-type"]?.startsWith("text/event-stream")) response.destroy();
  else await finished(response.resume()).catch(() => {});
}

/** Returns a query with the required parameters, followed by queries with the largest numbers and each value of each enum. */
function queriesOf({ parameters }: Operation): Set<string> {
  const all = parameters.filter((parameter) => parameter.in === "query");
  const queryOf = (chosen: readonly Parameter[], variant: number) =>
    chosen
      .flatMap(({ name, required, schema }) => {
        const value = VALUES[name] ?? schema.enum?.[variant % schema.enum.length] ?? schema.maximum;
        if (value === undefined && required) throw new Error(`add a value for the parameter "${name}" to VALUES`);
        return value === undefined ? [] : [`${name}=${value}`];
      })
      .join("&");
  // `linearizable` is another spelling of `consistency`, and the two conflict.
  const optional = all.filter(({ name }) => name !== "linearizable" && name !== "consistency");
  const required = all.filter(({ required }) => required);
  const variants = Math.max(1, ...optional.map(({ schema }) => schema.enum?.length ?? 0));
  // Some parameters exclude each other, so each is also sent alone.
  const singles = optional.flatMap((one) => times(variants, (i) => queryOf([...new Set([...required, one])], i)));
  return new Set([queryOf(required, 0), ...times(variants, (i) => queryOf(optional, i)), ...singles]);
}

export async function runRoutes(attacker: Attacker, { paths }: Stored): Promise<void> {
  const port = attacker.target.gatewayPort;
  const document: { paths: Record<string, Record<string, Operation>> } = JSON.parse(
    await text(await open(port, "/v1/openapi.json")),
  );
  const json = { "Content-Type": "application/json" };
  const session = JSON.parse(
    await text(await open(port, "/v1/sessions", { method: "post", headers: json, body: "{}" })),
  );
  const routes = Object.entries(document.paths)
    .flatMap(([route, operations]) =>
      Object.entries(operations).map(([method, operation]) => ({ route, method, operation })),
    )
    .sort((a, b) => METHODS.indexOf(a.method) - METHODS.indexOf(b.method));
  for (const { route, method, operation } of routes) {
    const takesPath = route.includes("{path}") || route in BODIES;
    const takesJson = "application/json" in (operation.requestBody?.content ?? {});
    const headers = {
      ...(takesJson && json),
      // The superuser would skip the ACLs of a path.
      ...(!takesPath && { Authorization: `Basic ${btoa(SUPERUSER)}` }),
      ...(operation.parameters.some(({ name }) => name === "Zookeeper-Session") && { "Zookeeper-Session": session.id }),
    };
    for (const [i, query] of [...queriesOf(operation)].entries()) {
      attacker.step(`${method.toUpperCase()} ${route}${query && "?"}${query}`);
      // To save time, only the first two queries go to all paths and may take long, and only the second has copies.
      const copies = method === "get" && i === 1 ? CONCURRENT : 1;
      for (const path of takesPath ? paths.slice(0, i < 2 ? undefined : 2).reverse() : [""]) {
        const url = route.replace(/\{(\w+)\}/g, (_, name) =>
          name === "path" ? encodeURI(path.slice(1)) : (VALUES[name] ?? "0"),
        );
        const signal = AbortSignal.timeout(method === "get" && i >= 2 ? BRIEF_MS : LONG_MS);
        const body = takesJson ? JSON.stringify(BODIES[route]?.(path) ?? {}) : undefined;
        await Promise.all(times(copies, () => call(port, `${url}?${query}`, { method, headers, body, signal })));
      }
    }
  }
  await call(port, `/v1/sessions/${session.id}`, { method: "delete" });
}

/** Runs each command as the superuser. Those that close connections or replace data refuse a GET without arguments. */
export async function runAdminCommands(attacker: Attacker, paths: readonly string[]): Promise<void> {
  const port = attacker.target.adminPort;
  const commands = [...(await text(await open(port, "/commands"))).matchAll(/href="([^"]+)"/g)].map(([, url]) => url);
  if (commands.length === 0) throw new Error("the admin server lists no commands");
  const headers = { Authorization: `digest ${SUPERUSER}` };
  for (const command of [...commands, "/metrics"]) {
    attacker.step(`GET ${command}`);
    const urls = paths.slice(0, CONCURRENT).map((path) => `${command}?seconds=1&path=${encodeURIComponent(path)}`);
    await Promise.all(urls.map((url) => call(port, url, { method: "get", headers })));
  }
}
