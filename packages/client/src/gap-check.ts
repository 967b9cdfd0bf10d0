import type { Stat } from "@vivarium/core/protocol";
import { operations } from "./operations.ts";
import { type ErrorSource, Request } from "./request.ts";
import type { PersistentWatcher } from "./watch-registry.ts";

/**
 * An `exists` request that finds the changes that a non-recursive persistent watch missed while disconnected.
 *
 * The server does not replay events for persistent watches. This request is sent right after setWatches and before any
 * user call, so the consumer receives the event before it can read the changed data.
 */
export class GapCheck extends Request {
  readonly #watcher: PersistentWatcher;

  constructor(watcher: PersistentWatcher) {
    super(operations.exists, watcher.fullPath, 0);
    this.#watcher = watcher;
    // Never resend this request, because the next connection creates a new check.
    this.attempts = Number.POSITIVE_INFINITY;
    this.promise.catch(() => undefined);
  }

  override succeed(value: unknown): void {
    super.succeed(value);
    const watcher = this.#watcher;
    const since = watcher.missedSince;
    if (since === undefined) return;
    watcher.missedSince = undefined;
    watcher.reconcile(value as Stat | null, since);
  }

  override fail(source: ErrorSource): void {
    super.fail(source);
    const watcher = this.#watcher;
    const since = watcher.missedSince;
    // After a connection loss, the next connection sends a new check. After an error response such as NOAUTH, the
    // missed changes cannot be determined, so report a gap.
    if (since === undefined || this.replyBytes === 0) return;
    watcher.missedSince = undefined;
    watcher.missed(since, "reconnected");
  }
}
