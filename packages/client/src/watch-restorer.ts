import { ProtocolError, type Writer } from "@vivarium/core/jute";
import { ErrorCode, errorName, Feature, type Stat, type Zxid } from "@vivarium/core/protocol";
import type { Features } from "./extensions/features.ts";
import { InternalRequest } from "./extensions/internal-request.ts";
import type { OpeningStep } from "./extensions/negotiation.ts";
import { replayEvents, skipMissedEvents, type WatchReplayLimits } from "./extensions/watch-replay.ts";
import { operations } from "./operations.ts";
import type { RequestQueue } from "./request-queue.ts";
import { splitWatchLists, writeSetWatches } from "./set-watches.ts";
import type { NodeEvent } from "./watch-event.ts";
import { EventProgress } from "./watch-position.ts";
import type { PersistentWatcher, WatchRegistry } from "./watch-registry.ts";

export interface WatchRestorerOptions {
  readonly watches: WatchRegistry;
  readonly queue: RequestQueue;
  readonly settings: WatchReplayLimits & { readonly extensions: boolean };
  /** The features of the current connection, or undefined if they are unknown. */
  features(): Features | undefined;
}

/**
 * Sets the session's watches on each new connection, and tells the persistent watchers what they missed:
 *
 * - If the server offers watch replay, they get the missed events, or a gap if it no longer has them.
 * - Otherwise they get a gap. A non-recursive watcher first gets the events that its node's Stat implies, and gets no gap
 *   if the Stat proves that it missed nothing.
 * - In a new session, they all get a gap.
 *
 * This happens before any call is answered, so a caller cannot read a change before its event. One-shot watchers need
 * none of it, because the server sends their missed events itself when it executes setWatches.
 */
export class WatchRestorer implements OpeningStep {
  readonly #options: WatchRestorerOptions;
  #progress = new EventProgress(false);
  /** The number of setWatches packets awaiting a response. */
  #pendingSetWatches = 0;
  /** The `relativeZxid` of the next setWatches: the zxid of the last reply on a connection that had all the watches. */
  #relativeZxid: Zxid = 0;
  /** The watchers that are handled at the last setWatches response, and those that wait for the server's features. */
  #awaitingSetWatches: PersistentWatcher[] = [];
  #awaitingFeatures: PersistentWatcher[] = [];

  constructor(options: WatchRestorerOptions) {
    this.#options = options;
  }

  /** Starts on a new connection, and writes its setWatches packets. */
  open(output: Writer, { resumed, isReadOnly }: { resumed: boolean; isReadOnly: boolean }): void {
    const { watches, settings } = this.#options;
    this.#progress = new EventProgress(isReadOnly);
    const chunks = splitWatchLists(watches.listWatches());
    for (const chunk of chunks) writeSetWatches(output, chunk, this.#relativeZxid);
    this.#pendingSetWatches = chunks.length;
    if (chunks.length === 0) this.#relativeZxid = 0;

    const watchers = watches.persistentWatchers();
    if (!resumed) for (const { position } of watchers) position.isFromOldSession = true;
    const mayReplayWatches = resumed && settings.extensions;
    this.#awaitingFeatures = mayReplayWatches ? watchers : [];
    this.#awaitingSetWatches = mayReplayWatches ? [] : this.#checkStats(watchers);
  }

  connectionLost(): void {
    this.#progress.isOpen = false;
  }

  // --- packets

  /** Called for every reply, before it is handled. */
  replied(zxid: Zxid): void {
    this.#progress.replied(zxid);
    if (this.#pendingSetWatches === 0 && zxid > this.#relativeZxid) this.#relativeZxid = zxid;
  }

  notified(type: NodeEvent["type"], path: string, zxid: Zxid | null): void {
    this.#progress.notified(zxid);
    this.#options.watches.dispatch(type, path, zxid);
  }

  /** @throws Error if the server refused the request. The watches are not set, so the connection must be closed. */
  setWatchesAnswered(zxid: Zxid, err: number): void {
    if (this.#pendingSetWatches === 0) throw new ProtocolError("unexpected setWatches response: none is pending");
    if (err !== ErrorCode.OK) throw new Error(`the server refused to restore the watches (${errorName(err)})`);
    if (--this.#pendingSetWatches > 0) return;
    this.#relativeZxid = zxid;
    for (const watcher of this.#awaitingSetWatches.splice(0)) skipMissedEvents(watcher, this.#progress);
  }

  /** Registers a watcher when the server has answered its addWatch. */
  added(watcher: PersistentWatcher): void {
    this.#options.watches.addPersistent(watcher);
    if (!watcher.position.startsInPast) watcher.position.follow(this.#progress);
    else if (this.#options.features()?.has(Feature.watchReplay)) this.#replay([watcher], () => undefined);
    else skipMissedEvents(watcher, this.#progress);
  }

  // --- the opening step

  isNeeded(): boolean {
    return this.#awaitingFeatures.length > 0;
  }

  run(features: Features, done: () => void): void {
    const watchers = this.#awaitingFeatures.splice(0);
    const progress = this.#progress;
    if (features.has(Feature.watchReplay)) {
      this.#replay(watchers, done);
      return;
    }
    // If discovery failed, an exists would probably fail too.
    const unchecked = this.#options.features() === undefined ? watchers : this.#checkStats(watchers);
    for (const watcher of unchecked) skipMissedEvents(watcher, progress);
    if (progress.isOpen) done();
  }

  #replay(watchers: readonly PersistentWatcher[], done: () => void): void {
    const { queue, settings } = this.#options;
    replayEvents(watchers, { queue, limits: settings, progress: this.#progress }, done);
  }

  /** Sends an `exists` for each watcher whose missed events can be derived from a Stat, and returns the other watchers. */
  #checkStats(watchers: readonly PersistentWatcher[]): PersistentWatcher[] {
    const unchecked: PersistentWatcher[] = [];
    for (const watcher of watchers) {
      const { position } = watcher;
      if (watcher.recursive || position.isFromOldSession || position.startsInPast) unchecked.push(watcher);
      else this.#checkStat(watcher);
    }
    return unchecked;
  }

  #checkStat(watcher: PersistentWatcher): void {
    const progress = this.#progress;
    const onReply = (stat: Stat | null): void => {
      const { zxid, isReplayable } = watcher.position;
      watcher.reconcile(stat, zxid);
      // A Stat shows only the last change of each kind, and a missing node may have existed in the meantime.
      const isUnchanged = stat !== null && Math.max(stat.mzxid, stat.pzxid) <= zxid;
      if (isUnchanged && isReplayable && zxid <= progress.zxid) watcher.position.follow(progress);
      else skipMissedEvents(watcher, progress);
      watcher.setExistence(stat !== null);
    };
    const onError = (code: number): void =>
      code === ErrorCode.NONODE ? onReply(null) : skipMissedEvents(watcher, progress);
    this.#options.queue.sendAhead(new InternalRequest(operations.exists, watcher.fullPath, { onReply, onError }));
  }
}
