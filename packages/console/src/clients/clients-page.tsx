import type { Responses } from "@vivarium/gateway/responses";
import { useState } from "preact/hooks";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { Time } from "../components/time.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { currentRoute } from "../router.ts";
import { ClientPanel, formatAddress, formatEphemerals } from "./client-panel.tsx";

type Client = Responses["ensemble/clients"]["clients"][number];

const POLL_INTERVAL_MS = 3000;

/** Lists the client sessions of the ensemble with their connection statistics. */
export function ClientsPage() {
  const [search, setSearch] = useState("");
  const [selectedSession, setSelectedSession] = useState(currentRoute.value.session);
  const { value, problem, isLoading } = usePolled(search, POLL_INTERVAL_MS, (signal) =>
    getJson("ensemble/clients", { query: { search }, signal }),
  );
  const problems = problem === undefined ? (value?.problems ?? []) : [problem];
  // The list can be a few seconds older than the panel.
  const [endedSession, setEndedSession] = useState<string>();
  const clients = value?.clients.filter(({ session }) => session !== endedSession) ?? [];
  const endedCount = (value?.clients.length ?? 0) - clients.length;
  const total = problem === undefined ? value?.total && value.total - endedCount : null;
  return (
    <main>
      <div class="page-head">
        <h1>Clients</h1>
        {isLoading ? (
          <Loading>Loading sessions…</Loading>
        ) : (
          <span class="muted">
            {total === null ? "sessions: unknown" : total !== undefined && formatCount(total, "session")}
          </span>
        )}
        <span class="spacer" />
        <input
          type="search"
          aria-label="Search sessions"
          placeholder="Address, session or node"
          value={search}
          onInput={({ currentTarget }) => setSearch(currentTarget.value.trim())}
        />
      </div>
      {problems.map((message) => (
        <p key={message} class="conflict" role="alert">
          {message}
        </p>
      ))}
      {(total ?? 0) > clients.length && (
        <p class="hint">
          Only the first {formatCount(clients.length, "session")} are listed. Search to find the others.
        </p>
      )}
      <div class={selectedSession === undefined ? "" : "panels sessions"}>
        {clients.length > 0 && (
          <Table
            clients={clients}
            problems={problems}
            selectedSession={selectedSession}
            onChoose={setSelectedSession}
          />
        )}
        {selectedSession !== undefined && (
          <ClientPanel
            key={selectedSession}
            session={selectedSession}
            onEndedChange={(hasEnded) => setEndedSession(hasEnded ? selectedSession : undefined)}
            onClose={() => setSelectedSession(undefined)}
          />
        )}
      </div>
    </main>
  );
}

interface TableProps {
  readonly clients: readonly Client[];
  readonly problems: readonly string[];
  readonly selectedSession: string | undefined;
  readonly onChoose: (session: string) => void;
}

function Table({ clients, problems, selectedSession, onChoose }: TableProps) {
  return (
    <div class="panel table">
      <table>
        <thead>
          <tr>
            <th>Client</th>
            <th>Session</th>
            <th>Server</th>
            <th>Connected</th>
            <th class="number">Requests</th>
            <th class="number">Average latency</th>
            <th class="number">Ephemeral nodes</th>
          </tr>
        </thead>
        <tbody>
          {clients.map(
            ({
              session,
              server,
              address,
              connectedAtMs,
              received,
              avgLatencyMs,
              maxLatencyMs,
              ephemerals,
              hasHiddenEphemerals,
            }) => (
              <tr key={session} class={session === selectedSession ? "current" : ""}>
                <td>
                  <button type="button" class="link" onClick={() => onChoose(session)}>
                    {formatAddress(address, problems)}
                  </button>
                </td>
                <td class="mono">{session}</td>
                <td>{server ?? "–"}</td>
                <td>
                  <Time ms={connectedAtMs} />
                </td>
                <td class="number">{received?.toLocaleString("en") ?? "–"}</td>
                <td
                  class="number"
                  title={`Maximum latency: ${maxLatencyMs === null ? "unknown" : `${maxLatencyMs} ms`}`}
                >
                  {avgLatencyMs === null ? "–" : `${avgLatencyMs} ms`}
                </td>
                <td class="number">{formatEphemerals(ephemerals, hasHiddenEphemerals)}</td>
              </tr>
            ),
          )}
        </tbody>
      </table>
    </div>
  );
}
