import type { HttpBindings } from "@hono/node-server";
import { clientKeyOf } from "@vivarium/core/runtime";
import type { MemoryBudget } from "@vivarium/server/internal/memory";
import type { MiddlewareHandler } from "hono";

/** Estimated memory of one request, with headers of the largest size that Node.js accepts. */
const REQUEST_BYTES = 32 << 10;
/**
 * The interval at which the socket's write queue is measured while a response is unsent. Node.js has no event for a
 * growing write queue.
 */
const MEASURE_MS = 20;

/**
 * Charges each request, and the part of its response that the caller has not read, to the memory budget. If the budget
 * reclaims that memory, the caller's connection is closed.
 */
export function chargeResponses(budget: MemoryBudget): MiddlewareHandler<{ Bindings: HttpBindings }> {
  return async ({ env: { incoming, outgoing } }, next) => {
    const { socket } = incoming;
    if (socket.destroyed) return next();
    const owner = clientKeyOf(socket.remoteAddress ?? "");
    const account = budget.open({ kind: "admin", owner, shed: () => socket.destroy() });
    // The body is held twice: as the response's text, and encoded in the socket's queue.
    const measure = () => account.set(REQUEST_BYTES + 2 * outgoing.writableLength);
    const timer = setInterval(measure, MEASURE_MS).unref();
    const end = () => {
      clearInterval(timer);
      account.close();
      socket.off("close", end);
    };
    // A pipelined response that is still queued when the socket closes emits no close event, so listen on the socket
    // too.
    socket.setMaxListeners(0).once("close", end);
    outgoing.once("close", end);
    measure();
    await next();
  };
}
