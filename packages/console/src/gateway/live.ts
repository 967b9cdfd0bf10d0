import type { NodeEvent } from "@vivarium/gateway/responses";
import { FeedStatus, readEventStream } from "./event-stream.ts";

export interface LiveOptions {
  /** Returns the zxid at which the console last read a znode, or undefined if it has not read it yet. */
  readonly readAt: (path: string) => number | undefined;
  readonly onEvent: (event: NodeEvent) => void;
  /** Called when events may have been missed. The caller should reload what it displays. */
  readonly onGap: () => void;
}

/**
 * The delay before resubscribing after the watched paths change. Scrolling changes them continuously, so the changes
 * are debounced.
 */
const DEBOUNCE_MS = 150;
const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 4000;

/**
 * Subscribes to changes of the visible znodes through a single event stream. When the set of paths changes, the old
 * stream stays open until the new one is established, so no event is lost.
 */
export class LiveNodes {
  readonly #options: LiveOptions;
  #paths: readonly string[] = [];
  #stream: AbortController | undefined;
  /** The paths that the current stream covers. `#zxid` is the last zxid that it delivered. */
  #covered: ReadonlySet<string> = new Set();
  #zxid = 0;
  /** The latest subscription attempt. It becomes `#stream` when its `ready` event arrives. */
  #attempt: AbortController | undefined;
  readonly #status = new FeedStatus();
  #openTimer: number | undefined;
  #retryMs = FIRST_RETRY_MS;
  #hasMissed = false;

  constructor(options: LiveOptions) {
    this.#options = options;
    document.addEventListener("visibilitychange", () => this.restart());
  }

  /** Replaces the set of watched paths. */
  watch(paths: readonly string[]): void {
    const isSame = paths.length === this.#paths.length && paths.every((path, nth) => path === this.#paths[nth]);
    if (isSame) return;
    this.#paths = paths;
    clearTimeout(this.#openTimer);
    this.#openTimer = window.setTimeout(() => void this.#open(), DEBOUNCE_MS);
  }

  /** Discards the current stream and opens a new one. */
  restart(): void {
    this.#hasMissed = true;
    this.#stream?.abort();
    this.#covered = new Set();
    this.#status.clear();
    void this.#open();
  }

  async #open(): Promise<void> {
    clearTimeout(this.#openTimer);
    // Behind a proxy that buffers, unfinished attempts would use up the browser's connections.
    if (this.#attempt !== this.#stream) this.#attempt?.abort();
    const stream = new AbortController();
    this.#attempt = stream;
    const paths = this.#paths;
    // Browsers allow six connections per origin. Streams of background tabs would leave none for the active tab.
    if (document.hidden || paths.length === 0) return this.#status.clear();
    this.#status.expectReady();
    await readEventStream("POST", "/v1/events", {
      json: { paths, since: this.#since(paths) },
      signal: stream.signal,
      onSilence: () => this.#status.reportDown(),
      onEvent: (id, json) => {
        const event = JSON.parse(json) as NodeEvent;
        this.#zxid = Math.max(this.#zxid, Number.parseInt(id, 10));
        if (event.type === "ready") this.#switchTo(stream, paths);
        else this.#options.onEvent(event);
      },
    });
    if (stream === this.#attempt) this.#scheduleReconnect();
  }

  #switchTo(stream: AbortController, paths: readonly string[]): void {
    this.#stream?.abort();
    this.#stream = stream;
    this.#covered = new Set(paths);
    this.#status.clear();
    this.#retryMs = FIRST_RETRY_MS;
    if (!this.#hasMissed) return;
    this.#hasMissed = false;
    this.#options.onGap();
  }

  #since(paths: readonly string[]): Record<string, number> {
    const zxidsByPath = paths.map((path) => {
      const readAt = this.#options.readAt(path);
      return [path, this.#covered.has(path) ? Math.max(this.#zxid, readAt ?? 0) : readAt] as const;
    });
    return Object.fromEntries(zxidsByPath.filter((entry): entry is [string, number] => entry[1] !== undefined));
  }

  #scheduleReconnect(): void {
    this.#hasMissed = true;
    this.#status.expectReady();
    this.#stream?.abort();
    this.#stream = undefined;
    this.#covered = new Set();
    clearTimeout(this.#openTimer);
    this.#openTimer = window.setTimeout(() => void this.#open(), this.#retryMs);
    this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS);
  }
}
