/** CORS for the sites in `gateway.allowedOrigins`. The shared HTTP listener checks `Host` and refuses CSRF. */
import type { IncomingHttpHeaders } from "node:http";
import { isSameOrigin } from "@vivarium/core/runtime";
import { Problem } from "../problem.ts";
import type { Reply, ReplyHeaders } from "../reply.ts";

export interface Origins {
  /** Origins that may use the gateway from a browser, such as "https://console.example.com". */
  readonly allowedOrigins: ReadonlySet<string>;
}

/**
 * Returns the headers that let an allowed origin read a response. Such callers authenticate with `Authorization`;
 * cookies are not allowed.
 */
export function corsHeaders({ origin }: IncomingHttpHeaders, { allowedOrigins }: Origins): ReplyHeaders | undefined {
  if (allowedOrigins.size === 0) return undefined;
  if (origin === undefined || !allowedOrigins.has(origin)) return { vary: "origin" };
  return { vary: "origin", "access-control-allow-origin": origin, "access-control-expose-headers": "*" };
}

/** The response to a CORS preflight request. It has no effect without the headers from `corsHeaders`. */
export const PREFLIGHT: Reply = {
  status: 204,
  headers: {
    "access-control-allow-methods": "GET, PUT, POST, DELETE",
    "access-control-allow-headers": "authorization, *",
    "access-control-max-age": "600",
  },
};

/**
 * Enforces a read-only console. The console is recognized by its same-origin requests.
 * @throws Problem 403
 */
export function rejectConsoleWrite(headers: IncomingHttpHeaders): void {
  if (!isSameOrigin(headers)) return;
  throw new Problem(403, "The console is read-only. Set gateway.console=write to allow changes.", {
    members: { code: "READONLY" },
  });
}
