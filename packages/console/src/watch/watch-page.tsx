import { useState } from "preact/hooks";
import { formatCount, formatTime } from "../components/format.ts";
import { SecretGuard } from "../components/secret-guard.tsx";
import { SkippedNodes } from "../components/skipped-nodes.tsx";
import { type Polled, usePolled } from "../components/use-polled.ts";
import { childOf, getJson, readNode } from "../gateway/nodes.ts";
import { hasErrorCode, isReachable } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { currentRoute, linkToNode } from "../router.ts";
import { type EventLog, isChange, MAX_ROWS, type Row } from "./event-log.ts";
import { type Subscription, useEventLog } from "./use-event-log.ts";

/** A change of an ACL causes no event, so the page polls what the user may read. */
const ACCESS_POLL_MS = 3000;
const SURVEY_POLL_MS = 15_000;
const SURVEY_NODES = 1000;

const verbs: Readonly<Record<Row["type"], string>> = {
  ready: "resumed",
  gap: "events missed",
  created: "created",
  deleted: "deleted",
  dataChanged: "changed",
  childrenChanged: "children",
};

type Access = "readable" | "missing" | "forbidden";

async function accessTo(path: string, signal: AbortSignal): Promise<Access> {
  try {
    await readNode(path, signal);
    return "readable";
  } catch (error) {
    if (hasErrorCode(error, "NONODE")) return "missing";
    if (hasErrorCode(error, "NOAUTH")) return "forbidden";
    throw error;
  }
}

/** A live list of the changes in the selected subtree, newest first. */
export function WatchPage() {
  const { path } = currentRoute.value;
  return <Watch key={JSON.stringify([path, signInStatus.value.user])} path={path} />;
}

function Watch({ path }: { readonly path: string }) {
  const subscription = useEventLog(path);
  const access = usePolled(`${path} ${subscription.state}`, ACCESS_POLL_MS, (signal) => accessTo(path, signal));
  const [paused, setPaused] = useState<EventLog>();
  const [label, explanation] = statusOf(subscription, access, paused);
  return (
    <main>
      <div class="page-head">
        <h1>Watch</h1>
        <span class="muted">
          below <code>{path}</code>
        </span>
        <span class="spacer" />
        <button
          type="button"
          data-repeatable
          onClick={() => setPaused(paused === undefined ? subscription.log : undefined)}
        >
          {paused === undefined ? "Pause" : "Resume"}
        </button>
      </div>
      <section class="panel" aria-label="Changes">
        <p class="watch-status" role="status">
          <span class={`tag ${label === "interrupted" || label === "no access" ? "danger" : ""}`}>{label}</span>{" "}
          {explanation}
        </p>
        {access.value === "readable" && <UnreadableParts path={path} />}
        <Events log={paused ?? subscription.log} />
      </section>
    </main>
  );
}

function statusOf(
  { log, state, problem }: Subscription,
  access: Polled<Access>,
  paused: EventLog | undefined,
): [label: string, explanation: string] {
  if (access.value === "forbidden") {
    return [
      "no access",
      "You may not read this node, so its changes are not reported. Only descendants that you may read can appear. Sign in as a user with read permission.",
    ];
  }
  if (state === "interrupted" || !isReachable.value) {
    return ["interrupted", `No events are arriving. ${problem ?? ""} Reconnecting automatically.`];
  }
  if (state === "connecting" || (access.value ?? access.problem) === undefined)
    return ["connecting", "Adding a watch…"];
  if (paused !== undefined) {
    return ["paused", `${formatCount(log.changes - paused.changes, "event")} arrived since you paused the list.`];
  }
  if (access.problem !== undefined) return ["watching", `Your read permission is unknown. ${access.problem}`];
  if (access.value === "missing") return ["watching", "This node does not exist. Its creation will be listed."];
  return ["watching", "Changes of permissions, and of nodes without read permission, are not reported."];
}

/** Names the unreadable znodes among the first descendants. */
function UnreadableParts({ path }: { readonly path: string }) {
  const query = { recursive: true, include: "stat", limit: SURVEY_NODES };
  const { value } = usePolled(path, SURVEY_POLL_MS, (signal) => getJson("children", { path, query, signal }));
  if (value === undefined) return null;
  const { children, unreadable = [], next } = value;
  const names = new Set([...unreadable, ...children.filter(({ stat }) => stat === undefined).map(({ name }) => name)]);
  const scope = next === undefined ? "" : `, among the first ${formatCount(children.length, "descendant")}`;
  return (
    <SkippedNodes paths={[...names].map((name) => childOf(path, name))} reason={`that you may not read${scope}`} />
  );
}

function Events({ log: { rows, dropped, hasDroppedGap } }: { readonly log: EventLog }) {
  return (
    <>
      {(dropped > 0 || hasDroppedGap) && (
        <p class="conflict">
          The list keeps the latest {MAX_ROWS} entries. {formatCount(dropped, "older event was", "older events were")}{" "}
          dropped{hasDroppedGap && ", and an unknown number was missed"}.
        </p>
      )}
      <ul class="item-list events">
        {rows.map(({ nth, atMs, type, path, text, note }) => (
          <li key={nth}>
            <time class="muted">{formatTime(atMs)}</time>
            <span class={`tag ${type}`}>{verbs[type]}</span>
            {isChange({ type }) && <a href={linkToNode(path)}>{path}</a>}
            {note !== undefined && <em class="muted">{note}</em>}
            {text !== undefined && (
              <SecretGuard path={path}>
                <code>{text}</code>
              </SecretGuard>
            )}
          </li>
        ))}
      </ul>
    </>
  );
}
