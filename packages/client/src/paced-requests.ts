/** Connects the requests of bulk operations to a `Pacer`, which repeats them after THROTTLEDOP. */
import { Pacer } from "@vivarium/core/base";
import { OpCode } from "@vivarium/core/protocol";
import type { ConsistencyOptions } from "./call-options.ts";
import type { ClientCore } from "./client-core.ts";
import { withDeadline } from "./deadline.ts";
import { QueueFullError, RequestTimeoutError, ThrottledOpError } from "./errors.ts";
import type { Settings } from "./options.ts";
import { Request } from "./request.ts";

/** A full queue is the application's own overload, which waiting would only hide. */
const isThrottled = (error: unknown): boolean =>
  error instanceof ThrottledOpError && !(error instanceof QueueFullError);

const isTimeout = (error: unknown): boolean => error instanceof RequestTimeoutError;

export function newPacer({ clock, random, requestTimeoutMs }: Settings, onThrottled?: () => void): Pacer {
  return new Pacer({ clock, random, isThrottled, isTimeout, onThrottled, patienceMs: requestTimeoutMs });
}

/** Submits copies of `request` until one is not throttled. `options.timeoutMs` covers them all, and the pauses. */
export function submitPaced(
  core: ClientCore,
  pacer: Pacer,
  request: Request,
  options: ConsistencyOptions | undefined,
): Promise<unknown> {
  if (request.settled) return request.promise;
  const timeoutMs = options?.timeoutMs;
  const startMs = core.driver.nowMs;
  const timeLeft = () =>
    timeoutMs === undefined ? {} : { timeoutMs: Math.max(1, timeoutMs - Math.floor(core.driver.nowMs - startMs)) };
  const wait = async (turn: Promise<void>, refusal: unknown): Promise<void> => {
    const context = { op: request.operation.name, path: request.callerPath };
    try {
      await withDeadline(core, { signal: options?.signal, ...timeLeft() }, context, (deadline) => deadline.wait(turn));
    } catch (error) {
      if (error instanceof RequestTimeoutError) error.cause ??= refusal;
      throw error;
    }
  };
  const operations = request.operation.code === OpCode.multi ? (request.detail as unknown[]).length : 1;
  return pacer.run(() => core.submit(copyOf(request), { ...options, ...timeLeft() }), { operations, wait });
}

function copyOf(request: Request): Request {
  const { data, number, watch, detail, watcher, watcherContext, isBulk } = request;
  const copy = new Request(request.operation, request.path, request.chrootLength);
  return Object.assign(copy, { data, number, watch, detail, watcher, watcherContext, isBulk });
}
