/**
 * One operation of the interface as data. From the list of them follow what the port answers (`pages.ts`), what is
 * checked before an operation runs, and the OpenAPI document (`openapi.ts`), so that the three cannot differ.
 */

import type { ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import type { Accounts } from "./accounts.ts";
import type { AdminServer } from "./admin-server.ts";
import type { ConsoleOptions } from "./console.ts";
import type { Feeds } from "./events/feeds.ts";
import type { Caller } from "./port/callers.ts";
import type { Exchange } from "./port/exchange.ts";
import type { Reply } from "./reply.ts";
import type { Servers } from "./servers.ts";
import type { HeldSession, Sessions } from "./sessions.ts";
import type { SignIns } from "./sign-ins.ts";
import type { WalkLimiter } from "./walk-limiter.ts";

export type Method = "GET" | "PUT" | "POST" | "DELETE";

/** What an operation is given when it runs. */
export interface Asked<Query, Body> {
  /** Acts with the identity of whoever asks. */
  readonly zk: ZooKeeper;
  /** Of the node that the address names; "/" where the route is of none. */
  readonly path: string;
  readonly query: Query;
  /** Checked JSON, or bytes. */
  readonly body: Body;
  header(name: string): string | undefined;
  /** A part of the address, where the route's has a name in braces. */
  parameter(name: string): string;
  /** The session that the request names: `zk` is its own, and may have ephemeral nodes and locks. */
  readonly session: HeldSession | undefined;
  readonly exchange: Pick<Exchange, "whenOver" | "client" | "abort" | "hold">;
  readonly walks: WalkLimiter;
  /** The server reads its logs for one request at a time. */
  readonly logReads: WalkLimiter;
  readonly caller: Caller;
  readonly accounts: Accounts;
  readonly feeds: Feeds;
  readonly sessions: Sessions;
  readonly servers: Servers;
  readonly admin: AdminServer;
  /** Proves who asks; undefined for nobody in particular. */
  readonly authorization: string | undefined;
  readonly signIns: SignIns;
  /** What a browser sends back by itself. */
  readonly cookies: string | undefined;
  /** Undefined: there is none. */
  readonly console: ConsoleOptions | undefined;
}

export interface HeaderDoc {
  readonly doc: string;
  /** Others are refused. */
  readonly pattern?: string;
  readonly required?: boolean;
}

export interface Answer {
  readonly doc: string;
  /** Of JSON. */
  readonly schema?: z.ZodType;
  /** For what is not JSON. */
  readonly contentType?: string;
}

interface Described {
  readonly method: Method;
  readonly address: string;
  /** True: a node's path follows the address. */
  readonly ofNode?: boolean;
  /** True: changes no node, whatever its method says. */
  readonly isSafe?: boolean;
  readonly summary: string;
  /** Headers of the request that it heeds. */
  readonly headers?: Readonly<Record<string, HeaderDoc>>;
  /** By status. Refusals are the same everywhere and need not be listed. */
  readonly answers: Readonly<Record<number, Answer>>;
}

export interface Route<Query extends z.ZodType = z.ZodType, Body extends z.ZodType = z.ZodType> extends Described {
  readonly query?: Query;
  /** Of a JSON body; "bytes" for any. */
  readonly body?: Body | "bytes";
  run(asked: Asked<z.output<Query>, z.output<Body>>): Promise<Reply>;
}

/** A route of a list: what it is asked has been checked against its own schemas. */
export type AnyRoute = Described & {
  readonly query?: z.ZodType;
  readonly body?: z.ZodType | "bytes";
  run(asked: Asked<unknown, unknown>): Promise<Reply>;
};

const NoQuery = z.strictObject({});

/** Takes JSON in its body, or none. */
export function route<Query extends z.ZodType = typeof NoQuery, Body extends z.ZodType = z.ZodUndefined>(
  given: Route<Query, Body> & { readonly body?: Body },
): AnyRoute {
  return { query: NoQuery, ...given } as unknown as AnyRoute;
}

/** Takes any bytes in its body. */
export function bytesRoute<Query extends z.ZodType = typeof NoQuery>(
  given: Omit<Route<Query, z.ZodCustom<Buffer>>, "body">,
): AnyRoute {
  return { query: NoQuery, ...given, body: "bytes" } as unknown as AnyRoute;
}

/** Parameters of an address are text. */
export const flag = z.enum(["true", "false"]).transform((word) => word === "true");
export const wholeNumber = (from: number, to: number) => z.coerce.number().int().min(from).max(to);

export const consistency = z
  .enum(["local", "sync"])
  .default("local")
  .describe(
    "local: what the server in use has, which may be a moment old. sync: nothing older than the moment of the question.",
  );

/** Both are sent at once: a session's requests are answered in their order. */
export function readAs<T>(
  { zk, path }: { zk: ZooKeeper; path: string },
  wanted: "local" | "sync",
  read: () => Promise<T>,
): Promise<T> {
  if (wanted === "local") return read();
  return Promise.all([zk.sync(path), read()]).then(([, result]) => result);
}
