import { type ComponentChildren, createContext } from "preact";
import { useContext, useRef } from "preact/hooks";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { linkToSession } from "../router.ts";

/** How soon a new session is looked up. */
const POLL_INTERVAL_MS = 2000;
/** Clients rarely move, and each lookup makes every server list its connections. */
const MAX_AGE_MS = 15_000;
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
  // The list of a busy lock changes all the time, which must not restart the polling.
  const latest = useRef<string[]>([]);
  latest.current = [...new Set(sessions)].flatMap((session) => session || []).slice(0, MAX_SESSIONS);
  const known = useRef({ sinceMs: 0, asked: new Set<string>(), addresses: {} });
  // If the servers do not tell, the links show the sessions instead.
  const { value = {} } = usePolled(String(latest.current.length > 0), POLL_INTERVAL_MS, async (signal) => {
    const nowMs = performance.now();
    if (nowMs - known.current.sinceMs >= MAX_AGE_MS)
      known.current = { sinceMs: nowMs, asked: new Set(), addresses: {} };
    const cache = known.current;
    const missing = latest.current.filter((session) => !cache.asked.has(session));
    if (missing.length === 0) return cache.addresses;
    for (const session of missing) cache.asked.add(session);
    const { addresses } = await getJson("ensemble/addresses", { query: { sessions: missing.join() }, signal });
    cache.addresses = { ...cache.addresses, ...addresses };
    return cache.addresses;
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
