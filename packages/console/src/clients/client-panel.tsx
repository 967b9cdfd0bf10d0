import type { Responses } from "@vivarium/gateway/responses";
import { X } from "lucide-preact";
import { Dialog, openDialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { notify } from "../components/notices.tsx";
import { usePolled } from "../components/use-polled.ts";
import { request } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { linkToNode } from "../router.ts";

const POLL_INTERVAL_MS = 3000;
const sessionUrl = (session: string): string => `/v1/ensemble/clients/${session}`;

/** Shows the ephemeral nodes and watches of one session, with a button to close the session. */
export function ClientPanel({ session, onClose }: { readonly session: string; readonly onClose: () => void }) {
  const { value, problem, isLoading } = usePolled(session, POLL_INTERVAL_MS, async (signal) => {
    return (await (
      await request("GET", sessionUrl(session), { signal })
    ).json()) as Responses["ensemble/clients/{session}"];
  });
  return (
    <section class="panel" aria-label="Session">
      <header>
        <h2 class="mono">{session}</h2>
        <span class="spacer" />
        <button type="button" class="subtle" aria-label="Close" onClick={onClose}>
          <X size={14} />
        </button>
      </header>
      {isLoading && <Loading>Loading the session…</Loading>}
      {problem !== undefined && <p class="problem">{problem}</p>}
      {value !== undefined && (
        <>
          <p class="hint">Client: {value.address ?? "not connected"}</p>
          {value.timeoutMs !== null && <p class="hint">Session timeout: {value.timeoutMs / 1000} s</p>}
          <Paths title="Ephemeral nodes" paths={value.ephemerals} />
          <Paths title="Watches" paths={value.watches} />
          {value.problems.map((message) => (
            <p key={message} class="hint">
              {message}
            </p>
          ))}
          {signInStatus.value.isWritable && (
            <button
              type="button"
              class="danger"
              onClick={() => openDialog(<CloseSessionDialog session={session} nodes={value.ephemerals?.length} />)}
            >
              Close this session
            </button>
          )}
        </>
      )}
    </section>
  );
}

function Paths({ title, paths }: { readonly title: string; readonly paths: readonly string[] | null }) {
  const count = paths?.length === 0 ? "none" : paths?.length.toLocaleString("en");
  return (
    <>
      <h3>
        {title} <span class="muted">{count ?? "unknown"}</span>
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

function CloseSessionDialog({ session, nodes }: { readonly session: string; readonly nodes: number | undefined }) {
  const submit = async () => {
    await request("DELETE", sessionUrl(session));
    notify(`Session ${session} was closed.`);
  };
  return (
    <Dialog title={`Close session ${session}?`} action="Close session" isDangerous onSubmit={submit}>
      <p>
        {nodes === 0
          ? "It has no ephemeral nodes."
          : `This deletes its ${nodes === undefined ? "ephemeral nodes" : formatCount(nodes, "ephemeral node")} and releases its locks.`}{" "}
        The client will see its session as expired.
      </p>
    </Dialog>
  );
}
