/**
 * The one retry loop. It serves recipes, clean-ups and the writes that ask for it, such as `{ idempotent: true }`. A
 * plain write is never repeated here, because only its caller knows whether that is safe.
 */
import process from "node:process";
import type { Clock, Random } from "@vivarium/core/runtime";
import { Backoff } from "./backoff.ts";
import type { CallOptions } from "./call-options.ts";
import {
  ClosedError,
  ConnectionLossError,
  markMayHaveHappened,
  NoNodeError,
  NotReadOnlyError,
  QuotaExceededError,
  RequestError,
  RequestTimeoutError,
  SessionExpiredError,
  SessionMovedError,
  ThrottledOpError,
} from "./errors.ts";
import type { ClientLogger } from "./logger.ts";
import type { SessionState } from "./session-event.ts";

/** The parts of a client that the retry loop uses. */
export interface RetryClient {
  readonly state: SessionState;
  readonly environment: { readonly clock: Clock; readonly random: Random; readonly logger: ClientLogger | undefined };
}

type ErrorClasses = readonly (typeof RequestError)[];

/** Call options that disable the timeout, so that the call waits for a connection indefinitely. */
export const NO_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY } as const;

export const sendOnce: unique symbol = Symbol("sendOnce");

/**
 * Call options for a recipe that reads again before it repeats a write, because the node may belong to another client
 * after an outage. There is no timeout. The client resolves the write, but neither resends it nor keeps it queued when
 * a connection ends. It then fails with a `ConnectionLossError` whose `mayHaveHappened` is false. Reads are unaffected.
 */
export const SEND_ONCE = { ...NO_TIMEOUT, [sendOnce]: true } as const;

export const bulk: unique symbol = Symbol.for("vivarium.bulkRead");

/**
 * A call option for a `getData`, a listing or a multiRead of data that the library makes in large numbers. The read waits
 * for capacity in the client's `BulkWindow`, so later calls can overtake it.
 */
export const BULK = bulkOfSize(undefined);

/** Like `BULK`, for a `getData` of a node that cannot have grown since a Stat showed `dataBytes`. It needs no probe. */
export function bulkOfSize(dataBytes: number | undefined): BulkOptions {
  return { [bulk]: dataBytes };
}

export interface BulkOptions extends CallOptions {
  readonly [bulk]?: number | undefined;
}

/** The parts of a `Deadline` that the retry loop uses. */
interface RetryDeadline {
  sleep(ms: number): Promise<void>;
  addTimeoutCause(cause: RequestError): void;
  removeTimeoutCause(cause: RequestError): void;
}

export interface RetryOptions {
  /** Ends the retries, but does not interrupt an attempt. Default: they end only when the client terminates. */
  readonly deadline?: RetryDeadline | undefined;
  /** Transient errors that are thrown, because the caller handles them. */
  readonly except?: ErrorClasses;
  /** The number of refusals after which a QuotaExceededError is thrown. Default: no limit. */
  readonly maxQuotaRefusals?: number | undefined;
  /** Further errors that are retried, because the attempt reads again: conflicts with the writes of other clients. */
  readonly conflicts?: ErrorClasses;
  /**
   * What to do after an error with `mayHaveHappened`.
   * - "repeat" (default): the attempt is idempotent. If the loop fails later, its error has `mayHaveHappened`.
   * - "throw": the attempt is not idempotent.
   * - "ignore": the write only prepares the caller's own, as the creation of a parent does, so its outcome is irrelevant.
   */
  readonly onUnknownOutcome?: "repeat" | "throw" | "ignore";
}

/** For writes of a caller's data. A quota may be exceeded for good, and the caller can react to that. */
export const REPORT_QUOTA = { except: [QuotaExceededError] } as const satisfies RetryOptions;

/** The errors of a request that cannot be served at present: there is no quorum or no capacity, or either side is overloaded. */
const REFUSALS: ErrorClasses = [NotReadOnlyError, QuotaExceededError, SessionMovedError, ThrottledOpError];

/** A few conflicts in a row are normal, and a request waits for a connection anyway, so these retries are not delayed. */
const IMMEDIATE_RETRIES = 4;
const BACKOFF = { firstMs: 50, maxMs: 1000 };
/**
 * Under a rate limit, the delay keeps growing with the time spent waiting. Many clients that each retry every second could
 * use up a shared limit, so that no attempt with several requests would ever succeed.
 */
const THROTTLED_BACKOFF = { shareOfWait: 0.1, maxMs: 30_000 };
/** About five seconds of backoff. */
const REFUSALS_BEFORE_WARNING = 12;

const isAnyOf = (classes: ErrorClasses, error: unknown): boolean => classes.some((type) => error instanceof type);

/** Whether waiting can fix `error`: it is a connection loss, a refusal, or the end of a session that the client renews. */
export function isTransient(zk: Pick<RetryClient, "state">, error: unknown): boolean {
  return error instanceof ConnectionLossError || isAnyOf(REFUSALS, error) || isSessionReplaced(zk, error);
}

/**
 * Repeats `attempt`, with backoff, until it succeeds or fails with an error that is not transient. The first attempt
 * starts synchronously.
 * @param attempt Is told whether an earlier attempt may have been applied.
 * @throws The error of `attempt` or of the deadline. After a refusal, a timeout has the last failure as its `cause`.
 * @example
 * await retry(zk, () => zk.delete(path, { ifExists: true, ...NO_TIMEOUT }));
 */
export async function retry<T>(
  zk: RetryClient,
  attempt: (isInDoubt: boolean) => Promise<T>,
  {
    deadline,
    except = [],
    conflicts = [],
    onUnknownOutcome = "repeat",
    maxQuotaRefusals = Number.POSITIVE_INFINITY,
  }: RetryOptions = {},
): Promise<T> {
  let isInDoubt = false;
  let backoff: Backoff | undefined;
  let throttledMs = 0;
  let timeoutCause: RequestError | undefined;
  const setTimeoutCause = (cause: RequestError | undefined): void => {
    if (timeoutCause !== undefined) deadline?.removeTimeoutCause(timeoutCause);
    if (cause !== undefined) deadline?.addTimeoutCause(cause);
    timeoutCause = cause;
  };
  try {
    for (let failures = 1, refusals = 0; ; failures++) {
      try {
        return await attempt(isInDoubt);
      } catch (error) {
        const isRetried = (isTransient(zk, error) || isAnyOf(conflicts, error)) && !isAnyOf(except, error);
        if (!isRetried || !(error instanceof RequestError)) throw error;
        if (error.mayHaveHappened && onUnknownOutcome === "throw") throw error;
        isInDoubt ||= error.mayHaveHappened;
        if (isAnyOf(REFUSALS, error)) refusals++;
        if (refusals > 0) setTimeoutCause(error);
        if (refusals >= maxQuotaRefusals && error instanceof QuotaExceededError) throw error;
        if (refusals === REFUSALS_BEFORE_WARNING && error instanceof QuotaExceededError) {
          warn(
            zk,
            "a write waits until there is capacity; raise the quota or the servers' memoryLimit, or delete data",
            error,
          );
        }
        backoff ??= new Backoff(zk.environment.random, BACKOFF);
        let delayMs = failures > IMMEDIATE_RETRIES || refusals > 1 ? backoff.nextMs() : 0;
        if (error instanceof ThrottledOpError) {
          const limitMs = Math.min(throttledMs * THROTTLED_BACKOFF.shareOfWait, THROTTLED_BACKOFF.maxMs);
          delayMs = Math.round(delayMs * Math.max(1, limitMs / BACKOFF.maxMs));
          throttledMs += delayMs;
        }
        // A long delay is split, so that it does not outlast the client.
        do {
          const ms = Math.min(delayMs, BACKOFF.maxMs);
          delayMs -= ms;
          await (deadline?.sleep(ms) ?? sleep(zk, ms));
        } while (delayMs > 0 && !isClientTerminated(zk));
      }
    }
  } catch (error) {
    // A request can also have a timeout of its own.
    if (error instanceof RequestTimeoutError && timeoutCause !== undefined) error.cause ??= timeoutCause;
    throw isInDoubt && onUnknownOutcome === "repeat" && error instanceof RequestError
      ? markMayHaveHappened(error)
      : error;
  } finally {
    setTimeoutCause(undefined);
  }
}

/** Like `retry`, but only until the session ends, for requests whose effect is tied to it, such as setting a watch. */
export function retryInSession<T>(
  zk: RetryClient,
  attempt: (isInDoubt: boolean) => Promise<T>,
  deadline?: RetryOptions["deadline"],
): Promise<T> {
  return retry(zk, attempt, { deadline, except: [SessionExpiredError] });
}

/** Like `retryInSession`, but returns null if the node does not exist. */
export function retryIgnoringNoNode<T>(
  zk: RetryClient,
  attempt: () => Promise<T>,
  deadline?: RetryOptions["deadline"],
): Promise<T | null> {
  return retryInSession(zk, attempt, deadline).catch(ignoring(NoNodeError));
}

/** Returns a rejection handler that turns the errors of the given classes into null. */
export function ignoring(...classes: ErrorClasses): (error: unknown) => null {
  return (error) => {
    if (isAnyOf(classes, error)) return null;
    throw error;
  };
}

async function sleep({ environment }: RetryClient, ms: number): Promise<void> {
  if (ms > 0) await new Promise<void>((resolve) => environment.clock.setTimer(ms, resolve));
}

/** Reports a problem of background work to the client's logger, or as a process warning if it has none. */
export function warn({ environment: { logger } }: RetryClient, problem: string, error: Error): void {
  const message = `${problem}: ${error.message}`;
  if (logger === undefined) process.emitWarning(message, { type: "VivariumWarning" });
  else logger.warn(message, { error });
}

/**
 * Whether `error` means that the session expired and the client has started a new one.
 *
 * Returns false for a ClosedError, although that is a subclass of SessionExpiredError. A closing client still reports
 * its previous state but rejects every call immediately, so a retry would loop forever.
 */
export function isSessionReplaced(zk: Pick<RetryClient, "state">, error: unknown): boolean {
  return error instanceof SessionExpiredError && !(error instanceof ClosedError) && !isClientTerminated(zk);
}

/** Whether the client has terminated and will never have another session. */
export function isClientTerminated({ state }: Pick<RetryClient, "state">): boolean {
  return state === "expired" || state === "closed" || state === "authFailed";
}
