import type { HttpBindings } from "@hono/node-server";
import { RoundRobinQueue } from "@vivarium/core/base";
import { clientKeyOf } from "@vivarium/core/runtime";
import type { MiddlewareHandler } from "hono";

/** The pause after a request as a multiple of its duration, which limits requests to 20% of event-loop time. */
const PAUSE_FACTOR = 4;
/**
 * The maximum pause between requests. It is needed because the measured duration may include time in which the process
 * was suspended.
 */
const MAX_PAUSE_MS = 200;
/** The maximum number of waiting requests per client. */
const MAX_WAITING = 100;

/**
 * Throttles HTTP requests so that they cannot starve the ZooKeeper clients, which share the event loop. Requests start
 * one at a time, round-robin by client, and each is followed by a pause proportional to its synchronous work. A request
 * never waits for the response of another, because that response may be blocked on a disk.
 *
 * A request leaves the queue when its connection closes, so the port's connection limit bounds the queue. A client that has
 * left without a reset looks like one that has half-closed, so its request still runs.
 */
export function throttleRequests(): MiddlewareHandler<{ Bindings: HttpBindings }> {
  const waiting = new RoundRobinQueue<() => void>();
  let isBusy = false;
  const startNext = () => {
    const start = waiting.shift();
    isBusy = start !== undefined;
    start?.();
  };
  return async (c, next) => {
    // `env` is missing for a request that did not come from a socket.
    const { incoming, outgoing }: Partial<HttpBindings> = c.env ?? {};
    const client = clientKeyOf(incoming?.socket.remoteAddress ?? "");
    if (waiting.countOf(client) >= MAX_WAITING)
      return c.text("too many requests at once; send fewer\n", 429, { connection: "close" });
    const hasTurn = await new Promise<boolean>((resolve) => {
      const start = () => resolve(true);
      outgoing?.once("close", () => {
        waiting.delete(client, start);
        resolve(false);
      });
      waiting.add(client, start);
      if (!isBusy) startNext();
    });
    if (!hasTurn) return c.body(null, 408);
    const startMs = performance.now();
    // When scheduled from a microtask, `nextTick` runs after all following microtasks, so it measures the handler's
    // synchronous work.
    process.nextTick(() => setTimeout(startNext, Math.min(MAX_PAUSE_MS, PAUSE_FACTOR * (performance.now() - startMs))));
    return next();
  };
}
