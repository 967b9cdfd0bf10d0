import type { Responses } from "@vivarium/gateway/responses";
import { useEffect, useState } from "preact/hooks";
import { formatDateTime, formatRelativeTime, formatSize } from "../components/format.ts";
import { getJson } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { type Change, dataOf, HistoryVersion } from "./history-version.tsx";
import type { ShownNode } from "./use-node.ts";
import { useRetry } from "./use-retry.ts";

type History = Responses["history"];

const verbs = { created: "Created", changed: "Changed", acl: "Permissions changed", deleted: "Deleted" } as const;

export interface HistoryPanelProps {
  readonly path: string;
  /** The current znode, or undefined if it does not exist. */
  readonly node: ShownNode | undefined;
  readonly onRestored: () => void;
}

/** Lists the changes to a znode that are still in the server's transaction logs, and restores an earlier version. */
export function HistoryPanel({ path, node, onRestored }: HistoryPanelProps) {
  const [history, setHistory] = useState<History | Error>();
  const [selectedChange, setSelectedChange] = useState<Change>();
  const load = async () => {
    try {
      setHistory(await getJson("history", { path }));
    } catch (error) {
      setHistory(error as Error);
    }
  };
  useEffect(() => void load(), [path, node?.stat.mzxid, node?.stat.aversion]);
  useRetry(history, load);
  const changes = history instanceof Error ? [] : (history?.changes ?? []);
  return (
    <section class="panel" aria-label="History">
      <header>
        <h2>History</h2>
        {history === undefined && <span class="muted">Reading the logs…</span>}
      </header>
      {history instanceof Error && <p class="hint">{explainError(history)}</p>}
      {history !== undefined && !(history instanceof Error) && (
        <>
          {history.problems.map((problem) => (
            <p key={problem} class="problem">
              {problem}
            </p>
          ))}
          {history.changes.length === 0 && <p class="hint">The transaction logs contain no changes to this node.</p>}
          <ul class="item-list scrollable">
            {history.changes.toReversed().map((change) => (
              <ChangeRow
                key={`${change.zxid} ${change.what}`}
                change={change}
                isChosen={change.zxid === selectedChange?.zxid}
                onChoose={() => setSelectedChange(change.zxid === selectedChange?.zxid ? undefined : change)}
              />
            ))}
          </ul>
          {changes.length > 0 && changes[0]?.what !== "created" && <p class="hint">Older changes are not listed.</p>}
        </>
      )}
      {selectedChange !== undefined && (
        <HistoryVersion
          key={`${selectedChange.zxid} ${node?.stat.czxid}`}
          path={path}
          node={node}
          change={selectedChange}
          changes={changes}
          onRestored={onRestored}
        />
      )}
    </section>
  );
}

function explainError(error: Error): string {
  if (hasErrorCode(error, "NOADMIN")) return "History requires an admin server, and the gateway has none configured.";
  return error.message;
}

interface ChangeRowProps {
  readonly change: Change;
  readonly isChosen: boolean;
  readonly onChoose: () => void;
}

function ChangeRow({ change, isChosen, onChoose }: ChangeRowProps) {
  const { time, what, session, after, acl, bySessionClose } = change;
  const atMs = Date.parse(time);
  return (
    <li class="change">
      <button type="button" class="link" aria-pressed={isChosen} onClick={onChoose}>
        {verbs[what]}
      </button>
      <time title={formatDateTime(atMs)}>{formatRelativeTime(atMs, Date.now())}</time>
      <span class="muted">
        {bySessionClose ? "on close of session" : "by"} <code>{session}</code>
      </span>
      <span class="muted">
        {what === "acl" ? acl?.join(", ") : what === "deleted" ? "" : formatSize(dataOf(after)?.length ?? 0)}
      </span>
    </li>
  );
}
