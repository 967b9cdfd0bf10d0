/** CORS for the sites in `gateway.allowedOrigins`. The shared HTTP listener checks `Host` and refuses CSRF. */
import type { IncomingHttpHeaders } from "node:http";
import { isSameOrigin } from "@vivarium/core/runtime";
import { Problem } from "../problem.ts";
import type { Reply, ReplyHeaders } from "../reply.ts";

export interface Origins {
  /** Sites whose pages may use the gateway from a browser, such as "https://console.example.com". */
  readonly allowedOrigins: ReadonlySet<string>;
}

/** What lets a page of an allowed site read an answer. It proves who it is by `Authorization`, never by a cookie. */
export function corsHeaders({ origin }: IncomingHttpHeaders, { allowedOrigins }: Origins): ReplyHeaders | undefined {
  if (allowedOrigins.size === 0) return undefined;
  if (origin === undefined || !allowedOrigins.has(origin)) return { vary: "origin" };
  return { vary: "origin", "access-control-allow-origin": origin, "access-control-expose-headers": "*" };
}

/** For a browser that asks before it sends. It allows nothing without `corsHeaders` beside it. */
export const PREFLIGHT: Reply = {
  status: 204,
  headers: {
    "access-control-allow-methods": "GET, PUT, POST, DELETE",
    "access-control-allow-headers": "authorization, *",
    "access-control-max-age": "600",
  },
};

/** The console is a page of this very site. It may be one that only looks. @throws Problem 403 */
export function refuseConsole(headers: IncomingHttpHeaders): void {
  if (!isSameOrigin(headers)) return;
  throw new Problem(403, "The console may only look here. With gateway.console=write it may change nodes, too.", {
    members: { code: "READONLY" },
  });
}
