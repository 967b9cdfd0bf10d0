import { channel } from "node:diagnostics_channel";
import { bindToCaller } from "./caller-context.ts";
import type { Request } from "./request.ts";
import type { SessionMachine } from "./session-machine.ts";
import { withJson } from "./to-json.ts";

/**
 * The `node:diagnostics_channel` that receives a {@link RequestTrace} for each completed call. Tracing costs nothing
 * while the channel has no subscribers.
 * @example
 * import { subscribe } from "node:diagnostics_channel";
 *
 * subscribe(REQUEST_CHANNEL, (message) => {
 *   const { op, path, latencyMs } = message as RequestTrace;
 *   console.log(op, path, latencyMs);
 * });
 */
export const REQUEST_CHANNEL = "vivarium.client.request";

/** Describes one completed call. */
export interface RequestTrace {
  /** The operation name, such as "create" or "getData". */
  op: string;
  /** The full path, including the chroot. */
  path: string;
  /** Size of the request in bytes, or 0 if it was not sent. */
  requestBytes: number;
  /** Size of the response in bytes, or 0 if none arrived. */
  replyBytes: number;
  /** Milliseconds from the call to its completion. */
  latencyMs: number;
  /** "OK", or the name of the error's class. */
  result: string;
  /** The error, if the call failed. */
  error: Error | undefined;
  /** The "host:port" of the current or most recent server. */
  server: string;
  /** The session id, or 0 without a session. */
  sessionId: bigint;
}

const requests = channel(REQUEST_CHANNEL);

export function tracing(): boolean {
  return requests.hasSubscribers;
}

export function traceRequest(request: Request, machine: SessionMachine): void {
  const startedMs = performance.now();
  request.onOutcome = bindToCaller((error: Error | undefined) => {
    const trace: RequestTrace = {
      op: request.operation.name,
      path: request.path,
      requestBytes: request.requestBytes,
      replyBytes: request.replyBytes,
      latencyMs: performance.now() - startedMs,
      result: error?.name ?? "OK",
      error,
      server: machine.server,
      sessionId: machine.session.id,
    };
    requests.publish(withJson(trace));
  });
}
