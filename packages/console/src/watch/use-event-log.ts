import type { NodeEvent } from "@vivarium/gateway/responses";
import { useEffect, useRef, useState } from "preact/hooks";
import { FeedStatus, readEventStream } from "../gateway/event-stream.ts";
import { endpointUrl } from "../gateway/nodes.ts";
import { signInStatus } from "../gateway/sign-in.ts";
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

/** Collects the events of a subtree, and resumes from the last one after an interruption. `path` must not change. */
export function useEventLog(path: string): Subscription {
  const [rendered, setRendered] = useState(CONNECTING);
  const latest = useRef(CONNECTING);
  const lastId = useRef<string>(undefined);
  // The gateway keeps a stream open while it has no server, which would hide the interruption.
  const { isConnected } = signInStatus.value;
  useEffect(() => {
    const stop = new AbortController();
    const status = new FeedStatus();
    let retryTimer: number | undefined;
    const interrupt = (error?: Error) => {
      latest.current = { log: latest.current.log, state: "interrupted", problem: error?.message };
    };
    const open = async () => {
      status.expectReady();
      const error = await readEventStream("GET", endpointUrl("events", path), {
        query: { recursive: true, ...(lastId.current !== undefined && { since: lastId.current }) },
        signal: stop.signal,
        onSilence: () => status.reportDown(),
        onEvent(id, json) {
          const event = JSON.parse(json) as NodeEvent;
          if (event.type === "ready") status.clear();
          // The first event only confirms the watch.
          const log = lastId.current === undefined ? EMPTY_LOG : withEvent(latest.current.log, event, Date.now());
          latest.current = { state: "open", log };
          lastId.current = id;
        },
      });
      if (stop.signal.aborted) return;
      interrupt(error);
      status.expectReady();
      retryTimer = window.setTimeout(() => void open(), RETRY_MS);
    };
    if (isConnected) void open();
    else interrupt();
    const renderTimer = setInterval(() => setRendered(latest.current), DRAW_MS);
    return () => {
      stop.abort();
      status.clear();
      clearTimeout(retryTimer);
      clearInterval(renderTimer);
    };
  }, [isConnected]);
  return rendered;
}
