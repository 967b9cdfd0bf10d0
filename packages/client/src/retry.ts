/** Helpers that retry a call across connection losses. They stop when the session ends. */
import type { CallOptions } from "./call-options.ts";
import { ClosedError, ConnectionLossError, NoNodeError, type RequestError, SessionExpiredError } from "./errors.ts";
import type { SessionState } from "./session-event.ts";

/** The part of a client that tells whether it has terminated. */
interface HasState {
  readonly state: SessionState;
}

/** Call options that disable the timeout, so that the call waits for a connection indefinitely. */
export const NO_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY } as const;

export const sendOnce: unique symbol = Symbol("sendOnce");

/**
 * Call options for a recipe that reads again before it repeats a write, because the node may belong to another client
 * after an outage. There is no timeout. The client resolves the write, but neither resends it nor keeps it queued when
 * a connection ends. It then fails with a `ConnectionLossError` whose `mayHaveHappened` is false. Reads are unaffected.
 */
export const SEND_ONCE = { ...NO_TIMEOUT, [sendOnce]: true } as const;

/** Retries `call` on `ConnectionLossError`, without limit. `call` must be idempotent. */
export async function retryOnConnectionLoss<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
    }
  }
}

/** Like `retryOnConnectionLoss`, but returns null if `call` fails with one of the given error classes. */
export async function retryIgnoring<T>(
  ignoredErrors: readonly (typeof RequestError)[],
  call: () => Promise<T>,
): Promise<T | null> {
  try {
    return await retryOnConnectionLoss(call);
  } catch (error) {
    if (ignoredErrors.some((errorClass) => error instanceof errorClass)) return null;
    throw error;
  }
}

/** Like `retryOnConnectionLoss`, but returns null if the node does not exist. */
export function retryIgnoringNoNode<T>(call: () => Promise<T>): Promise<T | null> {
  return retryIgnoring([NoNodeError], call);
}

/** Resolves once a server has responded to a `sync`, in this session or a renewed one. */
export async function untilConnected(
  zk: HasState & { sync(path: string, options: CallOptions): Promise<void> },
): Promise<void> {
  try {
    await retryOnConnectionLoss(() => zk.sync("/", NO_TIMEOUT));
  } catch (error) {
    if (!isSessionReplaced(zk, error)) throw error;
    await untilConnected(zk);
  }
}

/**
 * Whether `error` means that the session expired and the client has started a new one.
 *
 * Returns false for a ClosedError, although that is a subclass of SessionExpiredError. A closing client still reports
 * its previous state but rejects every call immediately, so a retry would loop forever.
 */
export function isSessionReplaced(zk: HasState, error: unknown): boolean {
  return error instanceof SessionExpiredError && !(error instanceof ClosedError) && !isClientTerminated(zk);
}

/** Whether the client has terminated and will never have another session. */
export function isClientTerminated({ state }: HasState): boolean {
  return state === "expired" || state === "closed" || state === "authFailed";
}
