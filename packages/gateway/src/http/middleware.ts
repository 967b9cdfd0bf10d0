import type { IncomingMessage } from "node:http";
import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { clientKeyOf } from "@vivarium/core/runtime";
import type { Context } from "hono";
import { Problem, problemOf } from "../problem.ts";
import type { Reply } from "../reply.ts";
import type { Caller, Callers } from "./callers.ts";
import type { ClientLimits } from "./client-limits.ts";
import { corsHeaders, type Origins } from "./cors.ts";
import { type BodyLimits, HttpExchange } from "./http-exchange.ts";

export type Env = { Bindings: HttpBindings };
export type RequestHandler = (c: Context<Env>, exchange: HttpExchange, caller: Caller) => Reply | Promise<Reply>;

export interface MiddlewareOptions {
  readonly callers: Callers;
  readonly clientLimits: ClientLimits;
  readonly origins: Origins;
  readonly limits: BodyLimits;
  /** Called for unexpected errors. */
  readonly onInternalError: (error: unknown, route: string) => void;
}

/**
 * The steps common to every request: identify the caller, apply the rate limit, run the handler, and send its reply or
 * error.
 */
export class Middleware {
  readonly #options: MiddlewareOptions;

  constructor(options: MiddlewareOptions) {
    this.#options = options;
  }

  /**
   * Adapts a handler for Hono.
   * @param errorReply converts a problem to the reply
   */
  serve(handler: RequestHandler, errorReply: (problem: Problem, c: Context<Env>) => Reply) {
    const { limits, origins } = this.#options;
    return async (c: Context<Env>): Promise<Response> => {
      const { incoming, outgoing } = c.env;
      const exchange = new HttpExchange(incoming, outgoing, limits);
      let reply: Reply;
      try {
        const caller = this.#admit(incoming);
        exchange.client = clientKeyOf(caller.address);
        reply = await handler(c, exchange, caller);
      } catch (error) {
        reply = errorReply(this.problemOf(error, c), c);
      }
      exchange.send(reply, corsHeaders(incoming.headers, origins));
      return RESPONSE_ALREADY_SENT;
    };
  }

  /**
   * Identifies the caller and applies the rate limit.
   * @throws Problem 400 or 429
   */
  #admit({ socket, headers }: IncomingMessage): Caller {
    const { callers, clientLimits } = this.#options;
    const caller = callers.of(socket, headers);
    if (!clientLimits.takeRequest(caller.address, performance.now())) {
      const detail = `${caller.address} has exceeded gateway.maxRequestsPerSecond. Retry in one second.`;
      throw new Problem(429, detail, { headers: { "retry-after": "1" } });
    }
    return caller;
  }

  /** Converts an error to a problem. An unexpected error is logged and becomes status 500. */
  problemOf(error: unknown, c: Context<Env>): Problem {
    const problem = problemOf(error);
    if (problem === undefined) this.#options.onInternalError(error, `${c.req.method} ${c.req.path}`);
    return problem ?? new Problem(500, "Internal error. See the gateway's log for details.");
  }
}
