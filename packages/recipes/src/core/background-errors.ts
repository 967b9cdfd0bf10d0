import process from "node:process";
import { inspect } from "node:util";
import { ClosedError, type ZooKeeper } from "@vivarium/client";
import { errorMessage, rejectsCalls } from "@vivarium/client/internal";

/** Options for recipes that work in the background. */
export interface BackgroundOptions {
  /**
   * Receives each error that has no caller to reject: a task or listener that threw, a failed clean-up, or the error that
   * ended the recipe. Default: a warning on the client's `logger`, or a Node.js process warning if the client has none.
   */
  onError?: ((error: unknown) => void) | undefined;
}

/** Describes where an error occurred, and the handler that receives it. */
export interface ErrorSource extends BackgroundOptions {
  readonly zk: ZooKeeper;
  /** The recipe's class, such as "LeaderLatch". */
  readonly recipe: string;
  readonly path: string;
}

/**
 * Reports an error that has no caller to reject. Closing the client is deliberate, so its `ClosedError` is not reported.
 * @param what What failed, such as "a listener threw".
 */
export function reportError(source: ErrorSource, what: string, error: unknown): void {
  if (!(error instanceof ClosedError)) deliver(source, what, error);
}

function deliver(source: ErrorSource, what: string, error: unknown): void {
  const { onError } = source;
  if (onError === undefined) warn(source, what, error);
  else callGuarded(onError, error, (thrown) => warn(source, "onError threw", thrown));
}

/** Calls a user's listener. If it throws or rejects, the error is reported and the recipe continues. */
export function callListener<T>(source: ErrorSource, listener: (value: T) => unknown, value: T): void {
  callGuarded(listener, value, (error) => reportCallbackError(source, "a listener threw", error));
}

/** Reports the error of a user's task or listener. */
export function reportCallbackError(source: ErrorSource, what: string, error: unknown): void {
  // While this client is open, a ClosedError comes from another client that the callback uses.
  if (!(error instanceof ClosedError && rejectsCalls(source.zk))) deliver(source, what, error);
}

function callGuarded<T>(callback: (value: T) => unknown, value: T, onFailure: (error: unknown) => void): void {
  try {
    const result = callback(value);
    if (result instanceof Promise) result.catch(onFailure);
  } catch (error) {
    onFailure(error);
  }
}

function warn({ zk, recipe, path }: ErrorSource, what: string, error: unknown): void {
  // A callback can throw anything, and not every object can be converted to a string.
  const text = typeof error === "object" && !(error instanceof Error) ? inspect(error) : errorMessage(error);
  const message = `${recipe} at ${path}: ${what}: ${text}`;
  const { logger } = zk.environment;
  if (logger === undefined) process.emitWarning(message, { type: "VivariumWarning" });
  else logger.warn(message, { recipe, path, error });
}
