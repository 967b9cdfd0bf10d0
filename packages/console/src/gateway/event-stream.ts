import { computed, signal } from "@preact/signals";
import { type RequestOptions, request } from "./request.ts";

/** How long a feed may take to start or resume before it is reported as down. */
const GRACE_MS = 5000;
/** The gateway sends a heartbeat every 15 seconds, so a stream that is silent for this long has missed two. */
const SILENCE_MS = 40_000;

const downFeeds = signal<readonly FeedStatus[]>([]);
/** True while a live feed does not deliver events. The console then shows a banner. */
export const isLiveFeedDown = computed(() => downFeeds.value.length > 0);

/** Tracks whether a live feed works, across the streams that it opens one after another. */
export class FeedStatus {
  #graceTimer: number | undefined;

  /** Reports the feed as down unless {@link clear} is called soon. Further calls do not extend the deadline. */
  expectReady(): void {
    this.#graceTimer ??= window.setTimeout(() => this.reportDown(), GRACE_MS);
  }

  reportDown(): void {
    downFeeds.value = [...downFeeds.peek().filter((feed) => feed !== this), this];
  }

  /** Records that the feed works, or is no longer needed. */
  clear(): void {
    clearTimeout(this.#graceTimer);
    this.#graceTimer = undefined;
    downFeeds.value = downFeeds.peek().filter((feed) => feed !== this);
  }
}

interface StreamOptions extends Pick<RequestOptions, "query" | "headers" | "json"> {
  readonly signal: AbortSignal;
  /** Called with the ID and the JSON text of each event. */
  readonly onEvent: (id: string, json: string) => void;
  /** Called if the stream ends because even its heartbeats have stopped. */
  readonly onSilence: () => void;
}

/**
 * Reads server-sent events until the stream ends, fails, goes silent or is aborted. It never rejects. `EventSource` is
 * not used, because it hides heartbeats and cannot send a body.
 * @returns the error, if the request for the stream failed
 */
export async function readEventStream(
  method: string,
  address: string,
  options: StreamOptions,
): Promise<Error | undefined> {
  const { onEvent, onSilence, ...requestOptions } = options;
  const stream = new AbortController();
  const abort = () => stream.abort();
  const startSilenceTimer = () =>
    window.setTimeout(() => {
      onSilence();
      abort();
    }, SILENCE_MS);
  let silenceTimer = startSilenceTimer();
  let hasStarted = false;
  options.signal.addEventListener("abort", abort);
  try {
    const { body } = await request(method, address, { ...requestOptions, signal: stream.signal });
    hasStarted = true;
    if (body === null) return undefined;
    const reader = body.pipeThrough(new TextDecoderStream() as ReadableWritablePair<string, Uint8Array>).getReader();
    let text = "";
    for (let chunk = await reader.read(); !chunk.done && !stream.signal.aborted; chunk = await reader.read()) {
      clearTimeout(silenceTimer);
      silenceTimer = startSilenceTimer();
      const blocks = (text + chunk.value).split("\n\n");
      text = blocks.pop() ?? "";
      for (const block of blocks) {
        // Not ^ and $ with the m flag: they also match at U+2028, which data may contain.
        const [id, json] = [/(?:^|\n)id: ?([^\n]*)/.exec(block)?.[1], /(?:^|\n)data: ([^\n]*)/.exec(block)?.[1]];
        if (json !== undefined) onEvent(id ?? "0", json);
      }
    }
    return undefined;
  } catch (error) {
    // The caller reconnects, and its FeedStatus reports a failure that lasts.
    return hasStarted || stream.signal.aborted ? undefined : (error as Error);
  } finally {
    clearTimeout(silenceTimer);
    options.signal.removeEventListener("abort", abort);
    abort();
  }
}
