import { setMaxListeners } from "node:events";
import type { Request } from "./request.ts";

/**
 * Adds a listener to a caller's signal, and turns off that signal's listener leak warning. Any number of calls and
 * clients may share one signal. That is not a leak, because each must remove its listener when it ends.
 */
export function listenForAbort(signal: AbortSignal | undefined, onAbort: () => void): void {
  if (signal instanceof EventTarget) setMaxListeners(0, signal);
  signal?.addEventListener("abort", onAbort, { once: true });
}

interface SignalSubscription {
  readonly requests: Set<Request>;
  readonly onAbort: () => void;
}

/**
 * Cancels requests when their AbortSignal is aborted, using one listener per signal. Adding a listener scans the
 * existing ones, so one listener per request would take quadratic time.
 */
export class AbortListeners {
  readonly #calls = new Map<AbortSignal, SignalSubscription>();
  readonly #cancel: (requests: Iterable<Request>, signal: AbortSignal) => void;

  constructor(cancel: (requests: Iterable<Request>, signal: AbortSignal) => void) {
    this.#cancel = cancel;
  }

  /** Tracks a request until it settles. The signal must not be aborted yet. */
  add(request: Request, signal: AbortSignal): void {
    const calls = this.#calls.get(signal) ?? this.#listenTo(signal);
    calls.requests.add(request);
    request.onSettled = () => {
      calls.requests.delete(request);
      if (calls.requests.size > 0) return;
      signal.removeEventListener("abort", calls.onAbort);
      this.#calls.delete(signal);
    };
  }

  #listenTo(signal: AbortSignal): SignalSubscription {
    const requests = new Set<Request>();
    // Cancel them together, because removing them from the queue one by one would also be quadratic.
    const onAbort = (): void => this.#cancel(requests, signal);
    listenForAbort(signal, onAbort);
    const calls = { requests, onAbort };
    this.#calls.set(signal, calls);
    return calls;
  }
}
