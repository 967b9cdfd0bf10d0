/** Metrics for client connections, sessions and packets. */
import { handshakeExceptions } from "@vivarium/core/runtime";
import { counter, fraction, gauge, labeledBy, type MetricDefinition, summary } from "./metric.ts";

export const connectionMetrics: readonly MetricDefinition[] = [
  gauge("num_alive_connections", "connections", "Open client connections.", ({ server }) => server?.listener.size),
  gauge(
    "global_sessions",
    "sessions",
    "Sessions known to the whole ensemble.",
    ({ server }) => server?.tree.sessions.size,
  ),
  gauge("local_sessions", "sessions", "Sessions known to this server only.", ({ server }) => {
    return server === null ? undefined : (server.sessions.local?.size ?? 0);
  }),
  counter("connection_request_count", "requests", "Requests to create or resume a session.", "connectionRequests"),
  counter("connection_revalidate_count", "requests", "Requests to resume a session.", "revalidations"),
  counter("connection_rejected", "connections", "Connections refused by a limit.", "connectionsRejected"),
  counter(
    "cnxn_closed_without_zk_server_running",
    "connections",
    "Connections closed because the server was not serving, for example during an election.",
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
    "Connections that timed out before establishing a session.",
    "sessionlessExpired",
  ),
  counter("stale_sessions_expired", "sessions", "Sessions that expired.", "sessionsExpired"),
  summary(
    "connection_token_deficit",
    "tokens",
    "Tokens missing from the connection throttle's bucket.",
    "tokenDeficit",
  ),
  fraction(
    "connection_drop_probability",
    "",
    "Probability that the connection throttle refuses a client.",
    ({ server }) => {
      return server?.connectionThrottle.dropProbability;
    },
  ),
  gauge("auth_failed_count", "requests", "Failed authentication attempts.", "authFailed"),
  counter(
    "ensemble_auth_success",
    "requests",
    "Auth packets of the scheme `ensemble` that named this ensemble.",
    ({ stats }) => stats.ensembleAuth.success,
  ),
  counter(
    "ensemble_auth_fail",
    "requests",
    "Auth packets of the scheme `ensemble` that named another ensemble.",
    ({ stats }) => stats.ensembleAuth.fail,
  ),
  counter(
    "ensemble_auth_skip",
    "requests",
    "Auth packets of the scheme `ensemble` that were not checked, because the client or the server has no name.",
    ({ stats }) => stats.ensembleAuth.skip,
  ),
  counter(
    "auth_delayed_count",
    "requests",
    "Auth and SASL packets that had to wait (`auth.bytesPerSecond`).",
    "authDelayed",
  ),
  gauge(
    "outstanding_tls_handshake",
    "connections",
    "Connections whose TLS handshake is in progress or waits to start.",
    ({ server }) => server?.listener.pendingHandshakes,
  ),
  counter("unsuccessful_handshake", "connections", "Connections whose TLS handshake failed.", "handshakesFailed"),
  counter(
    "tls_handshake_exceeded",
    "connections",
    "Connections refused by the limit on handshakes.",
    "handshakesRefused",
  ),
  counter(
    "handshake_exceptions",
    "connections",
    "Connections on any port that were closed after an internal error in their handshake. Each one is a bug.",
    () => handshakeExceptions.count,
  ),
  labeledBy("use").gauge(
    "tls_usage_missing",
    "",
    "1 if the TLS certificate lacks the usage that `quorum_client`, `quorum_server` or `client_port` needs, otherwise 0.",
    ({ missingUsages = [] }) => new Map([...missingUsages].map(([use, isMissing]) => [use, Number(isMissing)])),
  ),
  gauge(
    "non_mtls_remote_conn_count",
    "connections",
    "Total plaintext connections accepted from other machines.",
    "plaintextRemote",
  ),
  gauge(
    "non_mtls_local_conn_count",
    "connections",
    "Total plaintext connections accepted from this machine.",
    "plaintextLocal",
  ),
  counter(
    "insecure_admin_count",
    "connections",
    "Plaintext connections to an admin port that accepts both plaintext and TLS.",
    "plainToAdmin",
  ),
];

export const packetMetrics: readonly MetricDefinition[] = [
  gauge("packets_received", "packets", "Packets received from clients.", "received"),
  gauge("packets_sent", "packets", "Packets sent to clients: responses and watch events.", "sent"),
  counter("bytes_received_count", "bytes", "Bytes received from clients.", "bytesReceived"),
  counter("response_bytes", "bytes", "Bytes of responses sent to clients.", "responseBytes"),
  counter("watch_bytes", "bytes", "Bytes of watch events.", "watchBytes"),
  gauge(
    "last_client_response_size",
    "bytes",
    "Size of the last response to a client; -1 before the first.",
    "lastResponseBytes",
  ),
  gauge("max_client_response_size", "bytes", "Size of the largest response to a client.", "maxResponseBytes"),
  gauge("min_client_response_size", "bytes", "Size of the smallest response to a client.", "minResponseBytes"),
];
