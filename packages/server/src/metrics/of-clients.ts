/** Figures of clients: their connections, sessions and packets. */
import { counter, type FigureRow, fraction, gauge, summary } from "./figure.ts";

export const connectionFigures: readonly FigureRow[] = [
  gauge("num_alive_connections", "connections", "Connections of clients.", ({ server }) => server?.listener.size),
  gauge(
    "global_sessions",
    "sessions",
    "Sessions known to the whole ensemble.",
    ({ server }) => server?.tree.sessions.size,
  ),
  gauge("local_sessions", "sessions", "Sessions known to this server only.", ({ server }) => {
    return server === null ? undefined : (server.sessions.local?.size ?? 0);
  }),
  counter(
    "connection_request_count",
    "requests",
    "Clients that asked for a session, new or old.",
    "connectionRequests",
  ),
  counter("connection_revalidate_count", "requests", "Clients that asked for an old session.", "revalidations"),
  counter("connection_rejected", "connections", "Connections refused by a limit.", "connectionsRejected"),
  counter(
    "cnxn_closed_without_zk_server_running",
    "connections",
    "Clients sent away because there was no leader.",
    "connectionsUnserved",
  ),
  counter(
    "connection_drop_count",
    "connections",
    "Connections that ended without their session being closed.",
    "connectionsDropped",
  ),
  counter(
    "sessionless_connections_expired",
    "connections",
    "Connections that never got a session.",
    "sessionlessExpired",
  ),
  counter("stale_sessions_expired", "sessions", "Sessions whose clients were silent for too long.", "sessionsExpired"),
  summary("connection_token_deficit", "tokens", "Tokens that the connection throttle lacked.", "tokenDeficit"),
  fraction("connection_drop_probability", "", "With which the connection throttle refuses a client.", ({ server }) => {
    return server?.connectionThrottle.drop;
  }),
  gauge("auth_failed_count", "requests", "Refused proofs of identity.", "authFailed"),
  counter(
    "auth_delayed_count",
    "requests",
    "Auth and SASL packets that had to wait (`auth.bytesPerSecond`).",
    "authDelayed",
  ),
  gauge(
    "outstanding_tls_handshake",
    "connections",
    "Connections in the middle of a TLS handshake.",
    ({ server }) => server?.listener.shakingHands,
  ),
  counter(
    "unsuccessful_handshake",
    "connections",
    "Connections whose TLS handshake came to nothing.",
    "handshakesFailed",
  ),
  counter(
    "tls_handshake_exceeded",
    "connections",
    "Connections refused by the limit on handshakes.",
    "handshakesRefused",
  ),
  gauge(
    "non_mtls_remote_conn_count",
    "connections",
    "Connections without TLS from other machines, so far.",
    "plainFromElsewhere",
  ),
  gauge(
    "non_mtls_local_conn_count",
    "connections",
    "Connections without TLS from this machine, so far.",
    "plainFromHere",
  ),
  counter(
    "insecure_admin_count",
    "connections",
    "Connections without TLS to an admin port that takes both.",
    "plainToAdmin",
  ),
];

export const packetFigures: readonly FigureRow[] = [
  gauge("packets_received", "packets", "Packets from clients.", "received"),
  gauge("packets_sent", "packets", "Packets to clients: answers and watch events.", "sent"),
  counter("bytes_received_count", "bytes", "Bytes from clients.", "bytesReceived"),
  counter("response_bytes", "bytes", "Bytes of answers to clients.", "responseBytes"),
  counter("watch_bytes", "bytes", "Bytes of watch events.", "watchBytes"),
  gauge("last_client_response_size", "bytes", "The last answer to a client; -1 before the first.", "lastResponseBytes"),
  gauge("max_client_response_size", "bytes", "The largest answer to a client.", "maxResponseBytes"),
  gauge("min_client_response_size", "bytes", "The smallest answer to a client.", "minResponseBytes"),
];
