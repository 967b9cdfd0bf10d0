import type { Responses } from "@vivarium/gateway/responses";
import { X } from "lucide-preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Dialog, openDialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { notify } from "../components/notices.tsx";
import { type Polled, usePolled } from "../components/use-polled.ts";
import { hasErrorCode, request, wasRefused } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { linkToNode } from "../router.ts";

const POLL_INTERVAL_MS = 3000;
/** How long the gateway caches the servers' reports. */
const REPORT_CACHE_MS = 1000;
const sessionUrl = (session: string): string => `/v1/ensemble/clients/${session}`;

type Session = Responses["ensemble/clients/{session}"];

async function readSession(session: string, signal: AbortSignal): Promise<Session | null> {
  try {
    return (await (await request("GET", sessionUrl(session), { signal })).json()) as Session;
  } catch (error) {
    if (hasErrorCode(error, "SESSIONEXPIRED") && wasRefused(error)) return null;
    throw error;
  }
}

/** Polls a session. The value is null if the session has ended, and undefined while its state is unknown. */
function useSession(session: string): Polled<Session | null> {
  const hasResponse = useRef(false);
  const polled = usePolled(session, POLL_INTERVAL_MS, async (signal) => {
    const value = await readSession(session, signal);
    const isFirst = !hasResponse.current;
    hasResponse.current = true;
    if (value !== null || !isFirst) return value;
    // The first report may be older than the session.
    await new Promise((resolve) => setTimeout(resolve, REPORT_CACHE_MS));
    return readSession(session, signal);
  });
  return polled.problem === undefined ? polled : { ...polled, value: undefined };
}

interface ClientPanelProps {
  readonly session: string;
  /** Called when the panel learns that the session has ended, or that it exists after all. */
  readonly onEndedChange: (hasEnded: boolean) => void;
  readonly onClose: () => void;
}

/** Shows the ephemeral nodes and watches of one session, with a button to close the session. */
export function ClientPanel({ session, onEndedChange, onClose }: ClientPanelProps) {
  const { value, problem, isLoading } = useSession(session);
  const [wasClosed, setClosed] = useState(false);
  const hasEnded = wasClosed || value === null;
  useLayoutEffect(() => onEndedChange(hasEnded), [hasEnded]);
  return (
    <section class="panel session" aria-label="Session">
      <header>
        <h2 class="mono">{session}</h2>
        {hasEnded && <span class="tag danger">closed</span>}
        <span class="spacer" />
        <button type="button" class="subtle" aria-label="Close" onClick={onClose}>
          <X size={14} />
        </button>
      </header>
      {isLoading && <Loading>Loading the session…</Loading>}
      {hasEnded && (
        <p class="hint" role="status">
          This session has ended: it was closed, or it expired. Its ephemeral nodes, locks and watches are gone.
        </p>
      )}
      {!hasEnded && problem !== undefined && <p class="problem">{problem}</p>}
      {!hasEnded && value !== undefined && (
        <>
          <p class="hint">Client: {formatAddress(value.address, value.problems)}</p>
          {value.timeoutMs !== null && <p class="hint">Session timeout: {value.timeoutMs / 1000} s</p>}
          <Paths
            title="Ephemeral nodes"
            paths={value.ephemerals}
            count={
              value.ephemerals?.length === 0 && !value.hasHiddenEphemerals
                ? "none"
                : formatEphemerals(value.ephemerals?.length ?? null, value.hasHiddenEphemerals)
            }
          />
          {value.hasHiddenEphemerals && (
            <p class="hint">
              The list omits nodes that you may not list, nodes outside the gateway's chroot, and all after the first
              1,000.
            </p>
          )}
          <Paths
            title="Watches"
            paths={value.watches}
            count={value.watches === null ? "unknown" : `${value.watches.length.toLocaleString("en")} visible`}
          />
          {value.problems.map((message) => (
            <p key={message} class="hint">
              {message}
            </p>
          ))}
          {signInStatus.value.isWritable && (
            <button
              type="button"
              class="danger"
              onClick={() => openDialog(<CloseSessionDialog session={session} onClosed={() => setClosed(true)} />)}
            >
              Close this session
            </button>
          )}
        </>
      )}
    </section>
  );
}

/** Formats a client's address. If the report has problems, a server that it omits may have the connection. */
export function formatAddress(address: string | null, problems: readonly string[]): string {
  return address ?? (problems.length === 0 ? "not connected" : "unknown");
}

/** Formats a session's number of ephemeral nodes, without passing off a partial count as the total. */
export function formatEphemerals(count: number | null, hasHidden: boolean): string {
  if (count === null) return "unknown";
  if (!hasHidden) return count.toLocaleString("en");
  return count === 0 ? "hidden" : `more than ${count.toLocaleString("en")}`;
}

interface PathsProps {
  readonly title: string;
  readonly count: string;
  readonly paths: readonly string[] | null;
}

function Paths({ title, count, paths }: PathsProps) {
  return (
    <>
      <h3>
        {title} <span class="muted">{count}</span>
      </h3>
      <ul class="item-list scrollable">
        {paths?.map((path) => (
          <li key={path}>
            <a href={linkToNode(path)}>{path}</a>
          </li>
        ))}
      </ul>
    </>
  );
}

function effectOfClosing(session: Session | undefined): string {
  const count = session?.ephemerals?.length;
  if (session?.hasHiddenEphemerals === true)
    return "It has ephemeral nodes that are not shown. Closing it deletes them too, and releases its locks.";
  if (count === undefined) return "This deletes its ephemeral nodes and releases its locks, if it has any.";
  if (count === 0) return "It has no ephemeral nodes.";
  return `This deletes its ${formatCount(count, "ephemeral node")} and releases its locks.`;
}

function CloseSessionDialog({ session, onClosed }: { readonly session: string; readonly onClosed: () => void }) {
  // The client may take a lock while the dialog is open.
  const { value } = useSession(session);
  const submit = async () => {
    await request("DELETE", sessionUrl(session));
    onClosed();
    notify(`Session ${session} was closed.`);
  };
  return (
    <Dialog
      title={`Close session ${session}?`}
      action="Close session"
      isDangerous
      isReady={value !== null}
      onSubmit={submit}
    >
      <p>
        {value === null
          ? "This session has already ended."
          : `${effectOfClosing(value)} The client will see its session as expired.`}
      </p>
    </Dialog>
  );
}
