import type { Zxid } from "@vivarium/core/protocol";
import type { GapEvent, NodeEvent } from "./watch-event.ts";

/**
 * How far the events of one connection have arrived. All watchers on the connection share it, so a packet costs the same
 * for any number of watchers.
 *
 * A server queues the events of a transaction when it applies it. A reply with zxid Z therefore proves that all events up
 * to Z have arrived. A notification with zxid Z proves it only for Z - 1, because a transaction can have several events.
 */
export class EventProgress {
  /** All events up to this zxid have arrived. */
  zxid: Zxid = 0;
  /** The highest zxid of any reply or notification. */
  latestZxid: Zxid = 0;
  isOpen = true;
  readonly #isReadOnly: boolean;
  #hasEventWithoutZxid = false;

  constructor(isReadOnly: boolean) {
    this.#isReadOnly = isReadOnly;
  }

  /**
   * Whether another server can continue from `zxid`. A read-only server may have applied transactions that were never
   * committed, and an event without a zxid cannot be recognized in a watch replay.
   */
  get isReliable(): boolean {
    return !this.#isReadOnly && !this.#hasEventWithoutZxid;
  }

  replied(zxid: Zxid): void {
    if (zxid <= 0) return;
    this.#hasEventWithoutZxid = false;
    if (zxid > this.zxid) this.zxid = zxid;
    if (zxid > this.latestZxid) this.latestZxid = zxid;
  }

  notified(zxid: Zxid | null): void {
    if (zxid === null) this.#hasEventWithoutZxid = true;
    else if (zxid - 1 > this.zxid) this.zxid = zxid - 1;
    if (zxid !== null && zxid > this.latestZxid) this.latestZxid = zxid;
  }
}

/**
 * Which events a persistent watcher has received. The watcher is either live, and receives its connection's
 * notifications, or it is behind and ignores them. It becomes live at a reply, once it has every event up to that reply
 * or has been told of a gap.
 */
export class WatchPosition {
  /** Set when the session is replaced. Its zxids mean nothing in the next session, which may use another ensemble. */
  isFromOldSession = false;
  /** Called when the watcher next becomes live. */
  onLive: (() => void) | undefined = undefined;
  #startsInPast: boolean;
  #zxid: Zxid;
  /** The connection on which the watcher is live, or was live last. */
  #progress: EventProgress | undefined;
  /** The events received for `#partialZxid`, as pairs of type and path. The transaction may have more. */
  readonly #partial: string[] = [];
  #partialZxid: Zxid = 0;
  /** How much of `#partial` the current watch replay has passed. */
  #replayedLength = 0;

  /** @param since the `since` option of `addWatch` */
  constructor(since?: Zxid) {
    this.#startsInPast = since !== undefined;
    this.#zxid = since ?? 0;
  }

  /** The watcher has received all events up to this zxid, or a gap in their place. */
  get zxid(): Zxid {
    return Math.max(this.#zxid, this.#progress?.zxid ?? 0);
  }

  get isLive(): boolean {
    return this.#progress?.isOpen === true;
  }

  /** Whether the watcher was added with `since` and has never been live. */
  get startsInPast(): boolean {
    return this.#startsInPast;
  }

  /** Whether a watch replay from `zxid` would deliver exactly the missed events. */
  get isReplayable(): boolean {
    return !this.isFromOldSession && this.#progress?.isReliable !== false;
  }

  get gapReason(): GapEvent["reason"] {
    if (this.isFromOldSession) return "newSession";
    return this.#startsInPast ? "unavailable" : "reconnected";
  }

  /** Makes the watcher live. Call it only while a reply is handled. */
  follow(progress: EventProgress): void {
    this.#progress = progress;
    this.#zxid = 0;
    this.#partial.length = 0;
    this.#partialZxid = 0;
    this.#startsInPast = false;
    this.isFromOldSession = false;
    const { onLive } = this;
    this.onLive = undefined;
    onLive?.();
  }

  /** Records an event that is about to be delivered. */
  received(type: NodeEvent["type"], path: string, zxid: Zxid | null): void {
    if (zxid === null || zxid < this.#partialZxid) return;
    if (zxid !== this.#partialZxid) this.#partial.length = 0;
    this.#partialZxid = zxid;
    this.#partial.push(type, path);
  }

  beginWatchReplay(): void {
    this.#replayedLength = 0;
  }

  /**
   * Classifies a replayed event. A watch replay starts with the first event of a transaction, so it repeats those that arrived
   * before the connection ended. It is a "mismatch" if it has other events in their place, as after a change of identity.
   */
  replayed(type: NodeEvent["type"], path: string, zxid: Zxid): "new" | "repeat" | "mismatch" {
    this.replayedThrough(zxid - 1);
    const at = this.#replayedLength;
    if (zxid === this.#partialZxid && at < this.#partial.length) {
      this.#replayedLength += 2;
      return this.#partial[at] === type && this.#partial[at + 1] === path ? "repeat" : "mismatch";
    }
    this.received(type, path, zxid);
    this.#replayedLength = this.#partial.length;
    return "new";
  }

  replayedThrough(zxid: Zxid): void {
    if (zxid > this.#zxid) this.#zxid = zxid;
  }
}
