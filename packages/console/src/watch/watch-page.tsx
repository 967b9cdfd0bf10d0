import type { NodeEvent } from "@vivarium/gateway/responses";
import { useEffect, useState } from "preact/hooks";
import { formatTime } from "../components/format.ts";
import { FeedStatus, readEventStream } from "../gateway/event-stream.ts";
import { endpointUrl } from "../gateway/nodes.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { isSecret } from "../node/data-formats.ts";
import { readableText } from "../node/payload.ts";
import { currentRoute, linkToNode } from "../router.ts";

type ReceivedEvent = NodeEvent & { readonly text: string | undefined; readonly nth: number; readonly atMs: number };

const MAX_EVENTS = 200;
const EXCERPT_CHARACTERS = 200;
/** The render interval, independent of the event rate. */
const DRAW_MS = 200;
const RETRY_MS = 2000;
const verbs: Readonly<Record<NodeEvent["type"], string>> = {
  ready: "watching",
  gap: "events missed",
  created: "created",
  deleted: "deleted",
  dataChanged: "changed",
  childrenChanged: "children",
};

function useEvents(path: string): readonly ReceivedEvent[] {
  const [renderedEvents, setRenderedEvents] = useState<readonly ReceivedEvent[]>([]);
  useEffect(() => {
    let receivedEvents: readonly ReceivedEvent[] = [];
    const stop = new AbortController();
    const status = new FeedStatus();
    let lastId: string | undefined;
    let retryTimer: number | undefined;
    const open = async () => {
      status.expectReady();
      await readEventStream("GET", endpointUrl("events", path), {
        query: { recursive: true, ...(lastId !== undefined && { since: lastId }) },
        signal: stop.signal,
        onSilence: () => status.reportDown(),
        onEvent(id, json) {
          const event = JSON.parse(json) as NodeEvent;
          lastId = id;
          if (event.type === "ready") status.clear();
          receivedEvents = [
            { ...event, text: readableText(event), nth: (receivedEvents[0]?.nth ?? 0) + 1, atMs: Date.now() },
            ...receivedEvents.slice(0, MAX_EVENTS - 1),
          ];
        },
      });
      if (stop.signal.aborted) return;
      status.expectReady();
      retryTimer = window.setTimeout(() => void open(), RETRY_MS);
    };
    void open();
    const renderTimer = setInterval(() => setRenderedEvents(receivedEvents), DRAW_MS);
    return () => {
      stop.abort();
      status.clear();
      clearTimeout(retryTimer);
      clearInterval(renderTimer);
    };
  }, [path, signInStatus.value.user]);
  return renderedEvents;
}

/** A live list of the changes in the selected subtree, newest first. */
export function WatchPage() {
  const { path } = currentRoute.value;
  const events = useEvents(path);
  const [paused, setPaused] = useState<readonly ReceivedEvent[]>();
  return (
    <main>
      <div class="page-head">
        <h1>Watch</h1>
        <span class="muted">
          below <code>{path}</code>
        </span>
        <span class="spacer" />
        <button type="button" onClick={() => setPaused(paused === undefined ? events : undefined)}>
          {paused === undefined ? "Pause" : "Resume"}
        </button>
      </div>
      <section class="panel" aria-label="Changes">
        {events.length === 0 && <span class="muted">Adding a watch…</span>}
        <ul class="item-list events">
          {(paused ?? events).map(({ nth, atMs, type, path: at, text }) => (
            <li key={nth}>
              <time class="muted">{formatTime(atMs)}</time>
              <span class={`tag ${type}`}>{verbs[type]}</span>
              <a href={linkToNode(at)}>{at}</a>
              {text && !isSecret(at) && <code>{text.slice(0, EXCERPT_CHARACTERS)}</code>}
            </li>
          ))}
        </ul>
      </section>
    </main>
  );
}
