import type { NodeEvent } from "@vivarium/gateway/responses";
import { useEffect, useState } from "preact/hooks";
import { FeedStatus, readEventStream } from "../gateway/event-stream.ts";
import { endpointUrl } from "../gateway/nodes.ts";
import { EMPTY_LOG, type EventLog, withEvent } from "./event-log.ts";

/** The render interval, independent of the event rate. */
const DRAW_MS = 200;
const RETRY_MS = 2000;

export interface Subscription {
  readonly log: EventLog;
  readonly state: "connecting" | "open" | "interrupted";
  /** The error message, if the last attempt to open the stream failed. */
  readonly problem?: string | undefined;
}

const CONNECTING: Subscription = { log: EMPTY_LOG, state: "connecting" };

/** Collects the events of a subtree. After an interruption, it resumes from the last event. */
export function useEventLog(path: string): Subscription {
  const [rendered, setRendered] = useState(CONNECTING);
  useEffect(() => {
    let current = CONNECTING;
    const stop = new AbortController();
    const status = new FeedStatus();
    let lastId: string | undefined;
    let retryTimer: number | undefined;
    const open = async () => {
      status.expectReady();
      const error = await readEventStream("GET", endpointUrl("events", path), {
        query: { recursive: true, ...(lastId !== undefined && { since: lastId }) },
        signal: stop.signal,
        onSilence: () => status.reportDown(),
        onEvent(id, json) {
          const event = JSON.parse(json) as NodeEvent;
          if (event.type === "ready") status.clear();
          // The first event only confirms the watch.
          current = {
            state: "open",
            log: lastId === undefined ? EMPTY_LOG : withEvent(current.log, event, Date.now()),
          };
          lastId = id;
        },
      });
      if (stop.signal.aborted) return;
      current = { log: current.log, state: "interrupted", problem: error?.message };
      status.expectReady();
      retryTimer = window.setTimeout(() => void open(), RETRY_MS);
    };
    void open();
    const renderTimer = setInterval(() => setRendered(current), DRAW_MS);
    return () => {
      stop.abort();
      status.clear();
      clearTimeout(retryTimer);
      clearInterval(renderTimer);
    };
  }, [path]);
  return rendered;
}
