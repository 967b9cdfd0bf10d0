/**
 * Keeps the `AsyncLocalStorage` contexts of callers apart. Many requests of an application share one client, so a
 * callback that simply inherited the context of a socket, a timer or a batch would see another request's user or trace.
 */
import { AsyncResource } from "node:async_hooks";

/** The async context in which the object was created. It is much cheaper than `AsyncResource.bind`. */
export class CallerContext extends AsyncResource {
  constructor() {
    super("VivariumCaller");
  }

  run<Result>(work: () => Result): Result {
    return this.runInAsyncScope(work);
  }
}

/** Returns a function that calls `callback` in the current async context. Anything but a function is returned as it is. */
export function bindToCaller<Callback>(callback: Callback): Callback {
  if (typeof callback !== "function") return callback;
  const context = new CallerContext();
  return ((...args: unknown[]) => context.run(() => callback(...args))) as Callback;
}

/** The context in which this module was loaded. Node.js has no API for an empty one. */
const detached = new CallerContext();

/** Runs work that belongs to no call, so that the sockets, timers and promises that it creates retain no caller's context. */
export function runDetached<Result>(work: () => Result): Result {
  return detached.run(work);
}
