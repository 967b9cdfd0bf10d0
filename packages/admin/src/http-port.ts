import { getRequestListener, type HttpBindings } from "@hono/node-server";
import { type HttpListener, type HttpListenOptions, listenForHttp } from "@vivarium/core/runtime";
import { type ServerConfig, serverNamesOf } from "@vivarium/server/internal/config";
import type { Https } from "@vivarium/server/internal/tls";
import type { Hono } from "hono";

/** The time limit for receiving one request. It is long enough to upload a snapshot. */
const REQUEST_TIMEOUT_MS = 300_000;
/**
 * The number of file descriptors that this port leaves unused. The client port leaves more unused, so health checks can
 * still connect when ZooKeeper clients have reached their limit.
 */
const SPARE_DESCRIPTORS = 32;
/** The limit for each port. At the limit, a connection of the client with the most connections is closed. */
const MAX_CONNECTIONS = 256;
/** The limit for one IPv4 address or IPv6 /64 network. At the limit, a new connection replaces an older one. */
export const MAX_CONNECTIONS_PER_CLIENT = 128;

export interface HttpPortOptions
  extends Pick<HttpListenOptions, "budget" | "changesState" | "healthCheckPaths" | "logger"> {
  readonly host: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly config: ServerConfig;
  readonly router: Hono<{ Bindings: HttpBindings }>;
  /** Enables HTTPS. Closed with the port. */
  readonly https?: Https | undefined;
}

/**
 * Opens the admin port or the metrics port.
 *
 * @throws the listener's error, such as EADDRINUSE
 */
export async function openHttpPort({ config, router, https, ...options }: HttpPortOptions): Promise<HttpListener> {
  try {
    const listener = await listenForHttp({
      ...options,
      // `hostname` stands in for a missing Host header, as in the HTTP/1.0 checks of load balancers.
      handle: getRequestListener(router.fetch, { overrideGlobalObjects: false, hostname: "localhost" }),
      tls: https,
      // Health checks such as `printf ... | socat` close their sending side after the request.
      allowsHalfClose: true,
      memoryKind: "admin",
      maxConnections: MAX_CONNECTIONS,
      maxConnectionsOf: () => MAX_CONNECTIONS_PER_CLIENT,
      alwaysAdmits: true,
      spareDescriptors: SPARE_DESCRIPTORS,
      idleTimeoutMs: config.adminIdleTimeoutMs,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      allowedHosts: serverNamesOf(config),
    });
    const close = () => {
      https?.close();
      return listener.close();
    };
    return { port: listener.port, close };
  } catch (error) {
    https?.close();
    throw error;
  }
}
