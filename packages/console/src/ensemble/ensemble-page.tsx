import type { Responses } from "@vivarium/gateway/responses";
import { useEffect } from "preact/hooks";
import { openDialog } from "../components/dialog.tsx";
import { formatCount, formatDateTime, formatRelativeTime, formatSize, formatTime } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { identitySignal, signInStatus, userGeneration } from "../gateway/sign-in.ts";
import { capacityWarnings, toneOfServer } from "../overview/problems.ts";
import { type ChangeLog, withPoll } from "./changes.ts";
import { History, type Measure, type MetricsSample } from "./history.ts";
import { JoinDialog, LeaveDialog, TransferLeadershipDialog } from "./member-dialogs.tsx";
import { MetricsTable } from "./metrics-table.tsx";
import { Plot } from "./plot.tsx";

type Server = Responses["ensemble"]["servers"][number];

const POLL_INTERVAL_MS = 2000;
/** The metric samples of the last ten minutes. They are kept at module level so that they survive switching views. */
let history: History;
userGeneration.subscribe(() => {
  history = new History(300);
});
const changeLog = identitySignal<ChangeLog>({ changes: [] });

function interruptChangeLog(): void {
  changeLog.value = { ...changeLog.peek(), wasInterrupted: true };
}

/** Formats the time of a change, with the date unless it is today. */
function formatMoment(ms: number): string {
  return new Date(ms).toDateString() === new Date().toDateString() ? formatTime(ms) : formatDateTime(ms);
}

const formatInteger = (value: number): string => Math.round(value).toLocaleString("en");
const milliseconds = (value: number): string => `${value < 10 ? value.toFixed(1) : formatInteger(value)} ms`;

const plots: readonly { title: string; measure: Measure; text: (value: number) => string }[] = [
  { title: "Requests per second", measure: { rate: "zk_packets_received" }, text: formatInteger },
  { title: "Connections", measure: { now: "zk_num_alive_connections" }, text: formatInteger },
  { title: "Average write latency", measure: { average: "updatelatency" }, text: milliseconds },
  { title: "Average read latency", measure: { average: "readlatency" }, text: milliseconds },
  { title: "Fsync latency", measure: { average: "fsynctime" }, text: milliseconds },
  { title: "Outstanding requests", measure: { now: "zk_outstanding_requests" }, text: formatInteger },
  { title: "Nodes", measure: { now: "zk_znode_count" }, text: formatInteger },
  { title: "Data size", measure: { now: "zk_approximate_data_size" }, text: formatSize },
];

/**
 * Shows the state and replication lag of each server, and charts of the metrics collected since the console was opened.
 */
export function EnsemblePage() {
  const view = usePolled(
    "ensemble",
    POLL_INTERVAL_MS,
    async (signal) => {
      const now = await getJson("ensemble", { signal });
      changeLog.value = withPoll(changeLog.peek(), now.servers, Date.now());
      return now;
    },
    { keepsRate: true },
  );
  const metrics = usePolled(
    "metrics",
    POLL_INTERVAL_MS,
    async (signal) => {
      const sample = await getJson("ensemble/metrics", { signal });
      history.add(sample);
      return sample;
    },
    { keepsRate: true },
  );
  useEffect(() => {
    // A hidden tab does not poll, and a server can restart in less time than counts as a gap.
    document.addEventListener("visibilitychange", interruptChangeLog);
    return () => {
      document.removeEventListener("visibilitychange", interruptChangeLog);
      interruptChangeLog();
    };
  }, []);
  const version = view.value?.version ?? 0;
  const isWritable = signInStatus.value.isWritable && version > 0;
  const problems = [
    view.problem ?? metrics.problem,
    ...(view.value?.problems ?? []),
    ...(metrics.value?.problems ?? []),
    ...capacityWarnings(view.value, metrics.value),
  ];
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region without focusable content needs keyboard focus
    <main tabIndex={0}>
      <div class="page-head">
        <h1>Ensemble</h1>
        {version > 0 && <span class="muted">config version 0x{version.toString(16)}</span>}
        <span class="spacer" />
        {isWritable && (
          <button type="button" onClick={() => openDialog(<JoinDialog version={version} />)}>
            Add a server
          </button>
        )}
      </div>
      {[...new Set(problems)].map(
        (problem) =>
          problem !== undefined && (
            <p key={problem} class="conflict" role="alert">
              {problem}
            </p>
          ),
      )}
      <div class="cards servers">
        {view.isLoading && <Loading>Loading servers…</Loading>}
        {view.value?.servers.map((server) => (
          <ServerCard
            key={server.client ?? server.id}
            server={server}
            metrics={metrics.value?.servers.find(({ client }) => client === server.client)?.metrics}
            version={isWritable ? version : undefined}
          />
        ))}
      </div>
      {changeLog.value.changes.length > 0 && (
        <section class="panel below" aria-label="Changes">
          <ul class="item-list events">
            {changeLog.value.changes.map(({ sinceMs, atMs, text }) => (
              <li key={`${atMs} ${text}`}>
                <span class="muted">
                  {sinceMs !== undefined && `Between ${formatMoment(sinceMs)} and `}
                  {formatMoment(atMs)}
                </span>{" "}
                {text}
              </li>
            ))}
          </ul>
        </section>
      )}
      <div class="cards plots">
        {metrics.isLoading && <Loading>Loading metrics…</Loading>}
        {metrics.value !== undefined &&
          plots.map(({ title, measure, text }) => (
            <Plot
              key={title}
              title={title}
              times={history.times}
              lines={history.series(measure)}
              text={text}
              missingText={"average" in measure ? "–" : "unknown"}
            />
          ))}
      </div>
      {metrics.value !== undefined && <MetricsTable servers={metrics.value.servers} />}
    </main>
  );
}

interface ServerCardProps {
  readonly server: Server;
  /** Undefined if the server has not responded to `mntr`. */
  readonly metrics: MetricsSample["servers"][number]["metrics"] | undefined;
  /** The config version, or undefined if the user cannot reconfigure the ensemble. */
  readonly version: number | undefined;
}

/** Shows the state of one server. */
function ServerCard({ server, metrics, version }: ServerCardProps) {
  const { id, role, state, client, secureClient, zxid, epoch, lag, responseTimeMs, lastContactMs, problem } = server;
  const name = id === null ? (client ?? "Server") : `Server ${id}`;
  const rows: [string, string | null][] = [
    ["Client address", id === null ? null : (client ?? "unknown")],
    ["TLS address", secureClient ?? null],
    ["Voting", role === null ? null : role === "participant" ? "yes" : "no"],
    ["Last zxid", zxid === null ? null : `0x${zxid.toString(16)}, epoch ${epoch}`],
    ["Lag", lag === null || state === "leader" ? null : formatCount(lag, "transaction")],
    ["Response time", responseTimeMs === null ? null : `${responseTimeMs} ms`],
    [
      "Last contact",
      responseTimeMs !== null || lastContactMs === null ? null : formatRelativeTime(lastContactMs, Date.now()),
    ],
  ];
  return (
    <section class="panel" aria-label={name}>
      <header>
        <h2>{name}</h2>
        <span class="spacer" />
        <span class={`tag ${toneOfServer(server)}`}>{state}</span>
      </header>
      {problem !== null && <p class="problem">{problem}</p>}
      {metrics?.["zk_digest_alarm"] === 1 && (
        <p class="problem" role="alert">
          <strong>Digest alarm.</strong>{" "}
          {metrics["zk_digest_alarm_gap"] === 1
            ? "This server's log may have a gap."
            : "This server's tree did not match a digest."}{" "}
          Its data may still be right, so first compare the members with <code>vivarium doctor</code>.
        </p>
      )}
      <dl class="details">
        {rows.map(
          ([term, text]) =>
            text !== null && (
              <div key={term}>
                <dt>{term}</dt>
                <dd
                  title={term === "Last contact" && lastContactMs !== null ? formatDateTime(lastContactMs) : undefined}
                >
                  {text}
                </dd>
              </div>
            ),
        )}
      </dl>
      {id !== null && version !== undefined && (
        <footer>
          {state === "follower" && (
            <button
              type="button"
              class="subtle"
              onClick={() => openDialog(<TransferLeadershipDialog id={id} version={version} />)}
            >
              Make leader
            </button>
          )}
          <button type="button" class="subtle" onClick={() => openDialog(<LeaveDialog id={id} version={version} />)}>
            Remove
          </button>
        </footer>
      )}
    </section>
  );
}
