import { type ComponentChildren, createContext } from "preact";
import { useContext } from "preact/hooks";
import { usePolled } from "../components/use-polled.ts";
import { request } from "../gateway/request.ts";
import { linkToSession } from "../router.ts";

/** Clients rarely move, and each poll makes every server list its connections. */
const POLL_INTERVAL_MS = 15_000;
/** The most that the gateway looks up in one request. */
const MAX_SESSIONS = 200;

const Addresses = createContext<Readonly<Record<string, string>>>({});

/** Looks up the client addresses of these sessions for the links inside. */
export function WithAddresses({
  sessions,
  children,
}: {
  readonly sessions: readonly (string | null | undefined)[];
  readonly children: ComponentChildren;
}) {
  const list = [...new Set(sessions)].filter(Boolean).slice(0, MAX_SESSIONS).sort().join(",");
  // If the servers do not tell, the links show the sessions instead.
  const { value = {} } = usePolled(list, POLL_INTERVAL_MS, async (signal) => {
    if (list === "") return {};
    const response = await request("GET", "/v1/ensemble/addresses", { query: { sessions: list }, signal });
    return ((await response.json()) as { addresses: Record<string, string> }).addresses;
  });
  return <Addresses.Provider value={value}>{children}</Addresses.Provider>;
}

/** Links to a session on the Clients page. It shows the client's address if that is known, and otherwise the session. */
export function SessionLink({ session, showsBoth }: { readonly session: string | null; readonly showsBoth?: boolean }) {
  const address = useContext(Addresses)[session ?? ""];
  if (session === null) return <span class="muted">–</span>;
  return (
    <a class="mono" href={linkToSession(session)} title={`Session ${session}`}>
      {showsBoth ? `${session} ${address ?? ""}`.trim() : (address ?? session)}
    </a>
  );
}
