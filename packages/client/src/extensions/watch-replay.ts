/**
 * Watch replay: brings persistent watchers up to date with getEvents.
 *
 * A watcher that is behind ignores notifications, and reads the server's history until a page reaches its end. Replies
 * and notifications share one connection, so that page has every event before its reply, and the later events arrive as
 * notifications. Nothing is buffered, and after a connection loss each watcher continues from its own position.
 *
 * @see docs/internals/protocol-extensions.md
 */
import { utf8Length } from "@vivarium/core/jute";
import {
  ExtendedOp,
  Feature,
  GET_EVENTS_MAX_PATHS,
  GetEventsRequest,
  GetEventsResponse,
  type ReplayedEvent,
  WatchReplayStatus,
  type Zxid,
} from "@vivarium/core/protocol";
import { operations } from "../operations.ts";
import type { Operation } from "../request.ts";
import type { RequestQueue } from "../request-queue.ts";
import { SET_WATCHES_CHUNK_BYTES } from "../set-watches.ts";
import { nodeEventType } from "../watch-event.ts";
import type { EventProgress } from "../watch-position.ts";
import { type PersistentWatcher, WatchRegistry } from "../watch-registry.ts";
import { InternalRequest } from "./internal-request.ts";

/** The encoded size of a getEvents request without paths, including its header. */
const EMPTY_REQUEST_BYTES = 32;
const MAX_INT = 0x7fffffff;

/**
 * Limits the pages spent on events that happen during the watch replay: a fixed number, and a few more for each page of older
 * events. A client that reads more slowly than the server writes would otherwise never finish.
 */
const SPARE_PAGES = { initial: 64, perOlderPage: 4 } as const;

/** The addWatch of a watch with `since`. It differs only in that the server's features are discovered first. */
export const addWatchSince: Operation = {
  ...operations.addWatch,
  feature: Feature.watchReplay,
  fallback: operations.addWatch,
};

const getEvents: Operation = {
  code: ExtendedOp.getEvents,
  name: "getEvents",
  writes: false,
  encode: (writer, request) => GetEventsRequest.write(writer, request.detail as GetEventsRequest),
  decode: (reader) => GetEventsResponse.read(reader),
};

export interface WatchReplayLimits {
  readonly maxRequestBytes: number;
  readonly maxReplyBytes: number;
}

interface WatchReplayConnection {
  readonly queue: RequestQueue;
  readonly limits: WatchReplayLimits;
  readonly progress: EventProgress;
}

/** Makes a watcher live without its missed events. Reports a gap, unless no transaction has happened since. */
export function skipMissedEvents(watcher: PersistentWatcher, progress: EventProgress): void {
  const { position } = watcher;
  if (position.isFromOldSession || position.zxid !== progress.latestZxid)
    watcher.missed(position.zxid, position.gapReason);
  position.follow(progress);
}

/**
 * Gives each watcher its missed events or a gap, and makes it live. Call it while a reply is handled, after the server
 * has set the watches. `done` is not called if the connection ends first.
 */
export function replayEvents(
  watchers: readonly PersistentWatcher[],
  connection: WatchReplayConnection,
  done: () => void,
): void {
  const { progress, limits } = connection;
  const maxPathBytes = Math.min(SET_WATCHES_CHUNK_BYTES, limits.maxRequestBytes - EMPTY_REQUEST_BYTES);
  const replays: Replay[] = [];
  const lastByZxid = new Map<Zxid, Replay>();
  for (const watcher of watchers) {
    const { zxid, isReplayable } = watcher.position;
    const pathBytes = 4 + utf8Length(watcher.fullPath);
    if (!isReplayable || zxid >= progress.zxid || pathBytes > maxPathBytes) {
      skipMissedEvents(watcher, progress);
      continue;
    }
    let replay = lastByZxid.get(zxid);
    if (replay === undefined || replay.size === GET_EVENTS_MAX_PATHS || replay.pathBytes + pathBytes > maxPathBytes) {
      replay = new Replay(zxid, connection);
      replays.push(replay);
      lastByZxid.set(zxid, replay);
    }
    replay.add(watcher, pathBytes);
  }
  const runNext = (): void => {
    if (!progress.isOpen) return;
    const replay = replays.shift();
    if (replay === undefined) done();
    else replay.run(runNext);
  };
  runNext();
}

/** The watch replay for watchers that are at the same zxid and fit into one request. */
class Replay {
  pathBytes = 0;
  readonly #sinceZxid: Zxid;
  readonly #connection: WatchReplayConnection;
  readonly #watchers: PersistentWatcher[] = [];
  /** The same watchers, to match replayed events as notifications are matched. */
  readonly #registry = new WatchRegistry();
  /** The server's zxid when the watch replay began. */
  #startZxid: Zxid = 0;
  #sparePages: number = SPARE_PAGES.initial;
  #done: () => void = () => undefined;

  constructor(sinceZxid: Zxid, connection: WatchReplayConnection) {
    this.#sinceZxid = sinceZxid;
    this.#connection = connection;
  }

  get size(): number {
    return this.#watchers.length;
  }

  add(watcher: PersistentWatcher, pathBytes: number): void {
    watcher.position.beginWatchReplay();
    this.#watchers.push(watcher);
    this.#registry.addPersistent(watcher);
    this.pathBytes += pathBytes;
  }

  run(done: () => void): void {
    this.#done = done;
    this.#startZxid = this.#connection.progress.zxid;
    this.#requestPage(this.#sinceZxid + 1, 0);
  }

  #requestPage(fromZxid: Zxid, fromChange: number): void {
    const { queue, limits } = this.#connection;
    const { persistent, recursive } = this.#registry.listWatches();
    const request = new InternalRequest<GetEventsResponse>(getEvents, "", {
      onReply: (page) => this.#handlePage(page),
      onError: () => this.#finish(),
    });
    request.detail = {
      fromZxid,
      fromChange,
      maxReplyBytes: Math.min(MAX_INT, Math.floor(limits.maxReplyBytes)),
      persistentPaths: persistent,
      recursivePaths: recursive,
    } satisfies GetEventsRequest;
    queue.sendAhead(request);
  }

  #handlePage({ status, nextZxid, nextChange, events }: GetEventsResponse): void {
    const { progress } = this.#connection;
    for (const event of events) this.#deliver(event);
    // A listener can end the connection, for example by closing the client.
    if (!progress.isOpen) return;
    for (const { position } of this.#watchers) if (!position.isLive) position.replayedThrough(nextZxid - 1);
    this.#sparePages += nextZxid <= this.#startZxid ? SPARE_PAGES.perOlderPage : -1;
    const isWanted = this.#watchers.some(({ closed, position }) => !closed && !position.isLive);
    if (status === WatchReplayStatus.more && this.#sparePages > 0 && isWanted) this.#requestPage(nextZxid, nextChange);
    else this.#finish();
  }

  #deliver({ type: code, path, zxid }: ReplayedEvent): void {
    const { progress } = this.#connection;
    const type = nodeEventType(code);
    if (type === undefined) return;
    for (const watcher of this.#registry.persistentWatchersOf(type, path)) {
      if (!progress.isOpen || watcher.position.isLive) continue;
      const verdict = watcher.position.replayed(type, path, zxid);
      if (verdict === "new") watcher.deliver(type, path, zxid);
      else if (verdict === "mismatch") skipMissedEvents(watcher, progress);
    }
  }

  /** After the last page, the watchers have reached the zxid of its reply. In any other case they get a gap. */
  #finish(): void {
    const { progress } = this.#connection;
    for (const watcher of this.#watchers) if (!watcher.position.isLive) skipMissedEvents(watcher, progress);
    this.#done();
  }
}
