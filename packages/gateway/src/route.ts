/**
 * Routes are declared as data. The router (`router.ts`), request validation and the OpenAPI document (`openapi.ts`) are
 * all derived from these declarations, so they cannot disagree.
 */

import { type EnsembleConfig, NoAuthError, type ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import type { Accounts } from "./accounts.ts";
import type { AdminServer } from "./admin-server.ts";
import type { ConsoleOptions } from "./console.ts";
import type { Feeds } from "./events/feeds.ts";
import type { GatewaySession, GatewaySessions } from "./gateway-sessions.ts";
import type { Caller } from "./http/callers.ts";
import type { HttpExchange } from "./http/http-exchange.ts";
import type { JsonOf, Reply } from "./reply.ts";
import type { Servers } from "./servers.ts";
import type { SignIns } from "./sign-ins.ts";
import type { WalkLimiter } from "./walk-limiter.ts";

export type Method = "GET" | "PUT" | "POST" | "DELETE";

/** Makes a server the leader. `fromConfig` is the expected config version. */
export type TransferLeadership = (request: { leader: number; fromConfig?: number }) => Promise<EnsembleConfig>;

/** The validated request and the services that a route runs with. */
export interface RouteContext<Query, Body> {
  /** A client with the caller's identity. */
  readonly zk: ZooKeeper;
  /** The znode path from the URL, or "/" if the route takes none. */
  readonly path: string;
  readonly query: Query;
  /** Validated JSON, or raw bytes. */
  readonly body: Body;
  header(name: string): string | undefined;
  /** Returns a path parameter, such as `id` for "/v1/sessions/{id}". */
  parameter(name: string): string;
  /**
   * The session named by `Zookeeper-Session`, if any. `zk` is then that session's client, and can own ephemeral nodes
   * and locks.
   */
  readonly session: GatewaySession | undefined;
  readonly exchange: Pick<HttpExchange, "onFinished" | "client" | "abort" | "reserveMemory">;
  readonly walks: WalkLimiter;
  /** Limits reads of the server's transaction logs to one request at a time. */
  readonly logReads: WalkLimiter;
  /** Limits the requests that hold the responses to `cons`, `dump` and `wchc`. */
  readonly clientReports: WalkLimiter;
  readonly caller: Caller;
  readonly accounts: Accounts;
  readonly feeds: Feeds;
  readonly sessions: GatewaySessions;
  readonly servers: Servers;
  readonly admin: AdminServer;
  readonly transferLeadership: TransferLeadership | undefined;
  /** The caller's credentials in `Authorization` format, or undefined for an anonymous caller. */
  readonly authorization: string | undefined;
  readonly signIns: SignIns;
  /** The `Cookie` header. */
  readonly cookies: string | undefined;
  /** Undefined if the console is disabled. */
  readonly console: ConsoleOptions | undefined;
}

export interface HeaderDoc {
  readonly doc: string;
  /** A regular expression for the valid values. */
  readonly pattern?: string;
  readonly required?: boolean;
}

export interface ResponseDoc {
  readonly doc: string;
  /** The schema of a JSON response. */
  readonly schema?: z.ZodType;
  /** Marks a response whose body is a znode's raw data, unless the request asks for JSON. */
  readonly isBytes?: boolean;
  /** The schema of each event's JSON, if the response is a stream of server-sent events. */
  readonly events?: z.ZodType;
  /** The descriptions of the response's headers, by name. */
  readonly headers?: Readonly<Record<string, string>>;
}

type ResponseDocs = Readonly<Record<number, ResponseDoc>>;

/** The JSON that a route may send: that of its response schemas. */
type DeclaredJson<Doc> = Doc extends { readonly schema: infer Schema extends z.ZodType } ? JsonOf<Schema> : never;

interface RouteDescription {
  /** The function's name in a generated client. Renaming it breaks the programs that use one. */
  readonly operationId: string;
  readonly method: Method;
  readonly address: string;
  /** Whether a znode path follows the route's prefix. */
  readonly takesNodePath?: boolean;
  /** Marks a route that changes no znode although its method is not GET. */
  readonly isSafe?: boolean;
  /** Marks a route that shows only status or signs in, and must answer before the gateway has checked its identity. */
  readonly isStatus?: boolean;
  /** Marks a route whose body carries znode data in Base64, and may therefore be larger than a znode. */
  readonly hasEncodedData?: boolean;
  readonly summary: string;
  /** The request headers that the route uses. */
  readonly headers?: Readonly<Record<string, HeaderDoc>>;
  /** Successful responses by status. Errors have the same format everywhere and are not listed. */
  readonly responses: ResponseDocs;
}

export interface Route<
  Query extends z.ZodType = z.ZodType,
  Body extends z.ZodType = z.ZodType,
  Responses extends ResponseDocs = ResponseDocs,
> extends RouteDescription {
  readonly responses: Responses;
  readonly query?: Query;
  /** The schema of a JSON body, or "bytes" for a raw body. */
  readonly body?: Body | "bytes";
  run(
    context: RouteContext<z.output<Query>, z.output<Body>>,
  ): Promise<Reply<NoInfer<DeclaredJson<Responses[keyof Responses]>>>>;
}

/** A route with its type parameters erased. The router validates each request against the route's schemas. */
export type AnyRoute = RouteDescription & {
  readonly query?: z.ZodType;
  readonly body?: z.ZodType | "bytes";
  run(context: RouteContext<unknown, unknown>): Promise<Reply>;
};

const NoQuery = z.strictObject({});

/** Declares a route with a JSON body or no body. The compiler checks the JSON of its replies against `responses`. */
export function route<
  Query extends z.ZodType = typeof NoQuery,
  Body extends z.ZodType = z.ZodUndefined,
  Responses extends ResponseDocs = ResponseDocs,
>(definition: Route<Query, Body, Responses> & { readonly body?: Body }): AnyRoute {
  return { query: NoQuery, ...definition } as unknown as AnyRoute;
}

/** Declares a route with a raw body. */
export function bytesRoute<Query extends z.ZodType = typeof NoQuery>(
  definition: Omit<Route<Query, z.ZodCustom<Buffer>>, "body">,
): AnyRoute {
  return { query: NoQuery, ...definition, body: "bytes" } as unknown as AnyRoute;
}

/** The request header of every route that can create an ephemeral node. */
export const sessionHeader = {
  "Zookeeper-Session": { doc: "The ID of the session that owns a new ephemeral node. See /v1/sessions." },
};

/** A boolean query parameter. */
export const flag = z.enum(["true", "false"]).transform((text) => text === "true");
/** A decimal query parameter. Set its default with `prefault`, because the OpenAPI document would omit a `default`. */
export const integerParameter = (from: number, to: number) =>
  z.preprocess((text) => (/^-?\d+$/.test(String(text)) ? Number(text) : text), z.int().min(from).max(to));

/** The query parameters of every route that reads the tree. */
export const consistencyParameters = {
  linearizable: flag
    .default(false)
    .describe("Reflect every write that was acknowledged before the request. By default, a read may be stale."),
  consistency: z.enum(["local", "sync"]).default("local").describe("sync is equivalent to linearizable=true."),
};

interface ConsistencyQuery {
  readonly linearizable: boolean;
  readonly consistency: "local" | "sync";
}

/** Returns the client options for a route that makes one read. */
export function consistencyOf({ linearizable, consistency }: ConsistencyQuery): { linearizable: boolean } {
  return { linearizable: linearizable || consistency === "sync" };
}

/**
 * Makes a linearizable read if the request asks for it, for a route that makes several reads. One is enough: a session never reads
 * an older state than it has seen, and the gateway does not use read-only servers.
 */
export async function syncIfRequested(zk: ZooKeeper, path: string, query: ConsistencyQuery): Promise<void> {
  if (!consistencyOf(query).linearizable) return;
  await zk.exists(path, { linearizable: true }).catch((error) => {
    // The route decides what a missing permission means.
    if (!(error instanceof NoAuthError)) throw error;
  });
}
