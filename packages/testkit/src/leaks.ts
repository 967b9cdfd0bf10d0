import type { ServerInService } from "@vivarium/server/internal/service";
import { BYPASS_ADDRESS } from "./fault-network.ts";

/** Resources still held on a test server. Sessions and sockets of clients from `TestServer.connect` are excluded. */
export interface Leaks {
  /** The ids of open sessions. */
  sessions: bigint[];
  /** The paths of all ephemeral nodes, from any session. */
  ephemerals: string[];
  /** All watched paths, from any session, without duplicates. */
  watches: string[];
  /** The client addresses of open connections, as "address:port". */
  sockets: string[];
}

/**
 * Lists the resources that are still held on a server.
 * @param managedSessions Ids of the sessions that the test server closes itself.
 */
export function findLeaks({ tree, sessions, listener }: ServerInService, managedSessions: ReadonlySet<bigint>): Leaks {
  const connections = [...listener.connections()].filter(
    ({ sessionId, socket }) => !managedSessions.has(sessionId) && socket.remoteAddress !== BYPASS_ADDRESS,
  );
  const { data, child } = tree.watches;
  return {
    sessions: [...sessions.all()].filter(({ id, closing }) => !closing && !managedSessions.has(id)).map(({ id }) => id),
    ephemerals: [...tree.owned.sessions()].flatMap((owner) => tree.ephemerals(owner)).sort(),
    watches: [...new Set([...data.byPath(), ...child.byPath()].map(([path]) => path))].sort(),
    sockets: connections.map(({ peer }) => peer),
  };
}

export const formatSessionId = (id: bigint): string => `0x${BigInt.asUintN(64, id).toString(16)}`;

/** Returns a message that lists the leaks, or undefined if there are none. */
export function describeLeaks({ sessions, ephemerals, watches, sockets }: Leaks): string | undefined {
  const kinds = [
    ["session", sessions.map(formatSessionId)],
    ["ephemeral node", ephemerals],
    ["watch", watches],
    ["socket", sockets],
  ] as const;
  const descriptions = kinds.filter(([, names]) => names.length > 0).map(([kind, names]) => describeKind(kind, names));
  return descriptions.length === 0 ? undefined : `left behind on the test server: ${descriptions.join("; ")}`;
}

const MAX_NAMED = 10;

function describeKind(kind: string, names: readonly string[]): string {
  const plural = names.length === 1 ? kind : kind.endsWith("ch") ? `${kind}es` : `${kind}s`;
  const ellipsis = names.length > MAX_NAMED ? ", ..." : "";
  return `${names.length} ${plural} (${names.slice(0, MAX_NAMED).join(", ")}${ellipsis})`;
}
