import {
  NoNodeError,
  type SessionEvent,
  SessionExpiredError,
  type Transaction,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { NO_TIMEOUT, retryInSession } from "@vivarium/client/internal";
import { reportError } from "./background-errors.ts";
import { awaitCleanUp, awaitCleanUpBriefly } from "./clean-up.ts";
import { type LossReason, NotHeldError } from "./errors.ts";
import { guarded } from "./guarded.ts";
import { traceLock } from "./lock-trace.ts";
import { isRevocationRequest } from "./revocation.ts";
import { type OwnNode, pathsOf, type WaitQueue } from "./wait-queue.ts";

/** Options that control when a {@link LockHandle} counts as lost. */
export interface LockHandleOptions {
  /**
   * When to treat the handle as lost during a disconnection. `"suspended"`: immediately. `"loss"` (the default): when
   * only a tenth of the session timeout remains according to the local clock.
   */
  stopAt?: "suspended" | "loss" | undefined;
}

/**
 * A disconnected holder treats its lock as lost when only this fraction of the session timeout remains, so that it has
 * time to stop its work.
 */
const MARGIN = 0.1;

/** The controllers behind a handle's signals, created on first use. */
interface Signals {
  readonly lost: AbortController;
  /** Aborted when another client requests revocation. */
  readonly revocation: AbortController;
}

/** The state of one held node, shared by one or more handles. */
class HeldNode {
  readonly queue: WaitQueue;
  readonly ownNode: OwnNode;
  handles = 0;
  /** Set once the node is lost. */
  lost: NotHeldError | undefined;
  readonly options: LockHandleOptions;
  readonly #stopListening: () => void;
  #timer: { cancel(): void } | undefined;
  readonly #sinceMs: number;
  #isEnded = false;
  #signals: Signals | undefined;
  /** Called when the last handle is released. */
  onRelease: (() => void) | undefined;

  constructor(queue: WaitQueue, ownNode: OwnNode, options: LockHandleOptions) {
    this.#sinceMs = queue.zk.environment.clock.monotonicMs();
    this.queue = queue;
    this.ownNode = ownNode;
    this.options = options;
    this.#stopListening = queue.zk.onSessionEvent((event) => this.#onSession(event));
  }

  /**
   * Starts watching the node for deletion and revocation. This is lazy, so that a briefly held lock that only guards a
   * write needs no watch.
   */
  observe(): Signals {
    if (this.#signals === undefined) {
      this.#signals = { lost: new AbortController(), revocation: new AbortController() };
      if (this.lost !== undefined) this.#signals.lost.abort(this.lost);
      else if (!this.#isEnded) this.#watch();
    }
    return this.#signals;
  }

  /**
   * Whether ownership is certain according to the session state and the clock. Accurate even right after a process
   * pause.
   */
  get isCertain(): boolean {
    const { zk } = this.queue;
    return isCertain(zk, this.ownNode) && this.lost === undefined;
  }

  #onSession(event: SessionEvent): void {
    switch (event.type) {
      case "suspended":
        if (this.options.stopAt === "suspended") this.lose("suspended");
        else this.#loseIn(event.remainingMs - MARGIN * this.queue.zk.sessionTimeoutMs);
        break;
      case "connected":
        this.#timer?.cancel();
        if (!event.resumed) this.lose("session");
        break;
      // A read-only server responds to pings but cannot keep a session alive.
      case "readOnly":
      case "maybeExpired":
      case "expired":
      case "authFailed":
      case "closed":
        this.lose("session");
        break;
      default:
    }
  }

  #loseIn(ms: number): void {
    this.#timer?.cancel();
    if (ms <= 0) this.lose("session");
    else this.#timer = this.queue.zk.environment.clock.setTimer(ms, () => this.lose("session"), { background: true });
  }

  /** The watch listener for the held node. All reads share it, so that the client deduplicates their watches. */
  readonly #onWatchEvent = (): void => {
    if (this.handles > 0 && !this.#isEnded) this.#watch();
  };

  #watch(): void {
    const { zk } = this.queue;
    for (const path of pathsOf(this.ownNode)) {
      retryInSession(zk, () => zk.getData(path, { watch: this.#onWatchEvent, ...NO_TIMEOUT })).then(
        ({ data, stat }) => {
          // Another client can create a node at a shared path between the watch event and this read.
          const isReplaced = this.ownNode.remove !== undefined && stat.czxid !== this.ownNode.token;
          if (isReplaced) this.#onReplaced(path);
          else if (isRevocationRequest(data)) this.#signals?.revocation.abort();
        },
        (error) => this.#onWatchFailure(error),
      );
    }
  }

  #onReplaced(path: string): void {
    this.queue.zk.unwatch(path, this.#onWatchEvent);
    if (this.handles > 0 && !this.#isEnded) this.lose("deleted");
  }

  #onWatchFailure(error: unknown): void {
    // The end of the session arrives as a session event.
    if (this.handles === 0 || this.#isEnded || error instanceof SessionExpiredError) return;
    if (error instanceof NoNodeError) this.lose("deleted");
    else reportError(this.queue, "cannot watch the held node, so its deletion would go unnoticed", error);
  }

  /**
   * Runs a write that deletes the node, without treating the deletion as a loss. If the write fails, the node stays
   * held.
   */
  async endIn<T>(write: () => Promise<T>): Promise<T> {
    this.handles--;
    try {
      const result = await write();
      this.end();
      return result;
    } catch (error) {
      this.handles++;
      // Watch events were ignored during the write, so read the node again.
      if (this.#signals !== undefined && !this.#isEnded) this.#watch();
      throw error;
    }
  }

  lose(reason: LossReason): void {
    this.lost ??= new NotHeldError(this.ownNode.path, reason);
    this.end("lost", this.lost);
    this.#signals?.lost.abort(this.lost);
  }

  /** Ends the hold. Only the first call has an effect, because a lost handle may still be released. */
  end(event: "released" | "lost" = "released", error?: NotHeldError): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#stopListening();
    const { queue, ownNode } = this;
    traceLock(event, { queue, kind: ownNode.kind, node: ownNode.path, sinceMs: this.#sinceMs, error });
    if (event === "released") this.onRelease?.();
  }
}

function isCertain({ state, session, sessionRemainingMs }: ZooKeeper, { sessionId }: OwnNode): boolean {
  return (state === "connected" || state === "suspended") && session.id === sessionId && sessionRemainingMs > 0;
}

/**
 * A held lock, semaphore lease or leadership.
 *
 * It is lost when its session ends, its node is deleted, or the connection is down for too long. `signal` reports the
 * loss, but a paused process may notice it late. Protect writes to ZooKeeper with {@link LockHandle.guard}, which does
 * not depend on clocks, and pass {@link LockHandle.token} to other systems as a fencing token.
 *
 * @example
 * const lock = await new Mutex(zk, "/locks/report").acquire();
 * try {
 *   await lock.guard((tx) => tx.setData("/report", "done"));
 * } finally {
 *   await lock.release();
 * }
 */
export class LockHandle implements AsyncDisposable {
  readonly #node: HeldNode;
  #released: Promise<void> | undefined;

  private constructor(node: HeldNode) {
    this.#node = node;
    node.handles++;
  }

  /** Creates a handle, or returns null if the node's session may no longer be the client's current one. @internal */
  static take(queue: WaitQueue, ownNode: OwnNode, options: LockHandleOptions): LockHandle | null {
    if (queue.zk.state !== "connected" || !isCertain(queue.zk, ownNode)) return null;
    return new LockHandle(new HeldNode(queue, ownNode, options));
  }

  /** The held node and its wait queue. @internal */
  get held(): { readonly queue: WaitQueue; readonly ownNode: OwnNode } {
    return this.#node;
  }

  /** The path of the held node. For several semaphore leases, it is the path of the last one. */
  get path(): string {
    return this.#node.ownNode.path;
  }

  /**
   * The fencing token: the zxid that created the node. It increases from one holder to the next, so an external store
   * can reject writes whose token is lower than the highest it has seen.
   */
  get token(): number {
    return this.#node.ownNode.token;
  }

  /** Aborted with a `NotHeldError` when the handle is lost. A normal release does not abort it. */
  get signal(): AbortSignal {
    return this.#node.observe().lost.signal;
  }

  /** Aborted when another client asks the holder to release. Revocation is cooperative: the handle stays valid. */
  get revocationSignal(): AbortSignal {
    return this.#node.observe().revocation.signal;
  }

  /**
   * False once the handle is lost or released. It checks the clock, so it is accurate even right after a process pause.
   */
  get isHeld(): boolean {
    this.#node.observe();
    return this.#released === undefined && this.#node.isCertain;
  }

  /**
   * Checks that the handle is not known to be lost or released.
   * @throws NotHeldError
   */
  assertHeld(): void {
    if (this.#released !== undefined) throw new NotHeldError(this.path, "released");
    if (this.#node.lost !== undefined) throw this.#node.lost;
  }

  /**
   * Commits writes only if the handle is still held. The transaction includes a check that the held node exists.
   * @param build Adds the writes to the given transaction and returns it.
   * @param options `timeoutMs` defaults to the client's `requestTimeoutMs`.
   * @returns The results of the writes.
   * @throws NotHeldError if the handle was lost or released; nothing is written
   * @throws AbortError, RequestTimeoutError or ConnectionLossError; check `mayHaveHappened` before retrying
   * @throws The error of the failing operation otherwise.
   */
  async guard<Results extends readonly unknown[]>(
    build: (tx: Transaction) => Transaction<Results>,
    options?: WaitOptions,
  ): Promise<Results> {
    const { queue, ownNode } = this.#node;
    this.assertHeld();
    return guarded(queue.zk, pathsOf(ownNode), build, options);
  }

  /**
   * Returns another handle on the same node. The node is deleted when all of its handles are released.
   * @throws NotHeldError
   */
  share(): LockHandle {
    this.assertHeld();
    return new LockHandle(this.#node);
  }

  /** Sets the function that is called when the last handle on the node is released. @internal */
  onRelease(listener: () => void): void {
    this.#node.onRelease = listener;
  }

  /** The number of unreleased handles on the node. @internal */
  get shareCount(): number {
    return this.#node.handles;
  }

  /** Aborts `signal` and deletes the node, on behalf of a holder that did not ask for a release. @internal */
  abandon(): Promise<void> {
    this.#node.lose("released");
    return this.startRelease();
  }

  /**
   * Releases the handle through `write`, a transaction that deletes the node.
   * @internal
   * @throws NotHeldError, or the error of `write`, in which case the handle stays held
   */
  async releaseIn(write: () => Promise<void>): Promise<void> {
    this.assertHeld();
    await this.#node.endIn(write);
    this.#released = Promise.resolve();
  }

  /**
   * Releases the handle and resolves once its node is gone. During an outage, it resolves at the latest when the session
   * may have expired. It is safe to call repeatedly and after a loss.
   * @param options Limits only the wait. The handle is released in any case, and its node is deleted in the background.
   * @throws AbortError, RequestTimeoutError
   * @throws NoAuthError if the ACL denies the delete; the node then remains until the session ends
   */
  release(options: WaitOptions = {}): Promise<void> {
    return awaitCleanUp(this.#node.queue, "release", options, () => this.startRelease());
  }

  /** Releases the handle as an implicit clean-up; see `awaitCleanUpBriefly`. @internal */
  releaseBriefly(): Promise<void> {
    return awaitCleanUpBriefly(this.#node.queue, this.startRelease());
  }

  /** Releases the handle without waiting, and reports a failure. @internal */
  releaseInBackground(): void {
    this.#node.queue.cleanUp(this.startRelease());
  }

  /** Releases the handle and resolves once its node is gone, however long an outage lasts. @internal */
  startRelease(): Promise<void> {
    this.#released ??= this.#release();
    return this.#released;
  }

  async #release(): Promise<void> {
    const { queue, ownNode } = this.#node;
    this.#node.handles--;
    if (this.#node.handles > 0) return;
    this.#node.end();
    await queue.remove(ownNode);
  }

  /** Calls `release`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}
