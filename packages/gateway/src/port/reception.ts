/**
 * What every request passes, whichever page it is for.
 *
 *   who is it? ─► within its share? ─► page ─► reply, or the refusal as one
 */

import type { IncomingMessage } from "node:http";
import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { clientKeyOf } from "@vivarium/core/runtime";
import type { Context } from "hono";
import { Problem, problemOf } from "../problem.ts";
import type { Reply } from "../reply.ts";
import type { Caller, Callers } from "./callers.ts";
import { corsHeaders, type Origins } from "./cors.ts";
import { type BodyLimits, Exchange } from "./exchange.ts";
import type { Shares } from "./shares.ts";

export type Env = { Bindings: HttpBindings };
export type Page = (c: Context<Env>, exchange: Exchange, caller: Caller) => Reply | Promise<Reply>;

export interface ReceptionOptions {
  readonly callers: Callers;
  readonly shares: Shares;
  readonly origins: Origins;
  readonly limits: BodyLimits;
  /** Of faults of ours. */
  readonly onFault: (error: unknown, page: string) => void;
}

export class Reception {
  readonly #options: ReceptionOptions;

  constructor(options: ReceptionOptions) {
    this.#options = options;
  }

  /** A page as a handler for Hono. @param refusal how its interface writes a problem */
  serve(page: Page, refusal: (problem: Problem, c: Context<Env>) => Reply) {
    const { limits, origins } = this.#options;
    return async (c: Context<Env>): Promise<Response> => {
      const { incoming, outgoing } = c.env;
      const exchange = new Exchange(incoming, outgoing, limits);
      let reply: Reply;
      try {
        const caller = this.#admit(incoming);
        exchange.client = clientKeyOf(caller.address);
        reply = await page(c, exchange, caller);
      } catch (error) {
        reply = refusal(this.problemOf(error, c), c);
      }
      exchange.send(reply, corsHeaders(incoming.headers, origins));
      return RESPONSE_ALREADY_SENT;
    };
  }

  /** @throws Problem 400 or 429 */
  #admit({ socket, headers }: IncomingMessage): Caller {
    const { callers, shares } = this.#options;
    const caller = callers.of(socket, headers);
    if (!shares.takeRequest(caller.address, performance.now())) {
      const detail = `${caller.address} asks more often than gateway.maxRequestsPerSecond allows. Wait a second.`;
      throw new Problem(429, detail, { headers: { "retry-after": "1" } });
    }
    return caller;
  }

  /** What is no refusal is a fault of ours, and is logged. */
  problemOf(error: unknown, c: Context<Env>): Problem {
    const problem = problemOf(error);
    if (problem === undefined) this.#options.onFault(error, `${c.req.method} ${c.req.path}`);
    return problem ?? new Problem(500, "A fault of this gateway; its log tells more.");
  }
}
