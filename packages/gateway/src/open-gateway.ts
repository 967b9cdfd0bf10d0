import type { Server } from "node:http";
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { ClientOptions } from "@vivarium/client";
import { type Logger, LogThrottle, listenForHttp, NodeClock, type Security } from "@vivarium/core/runtime";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { Accounts, type InProcessServer } from "./accounts.ts";
import { AdminServer, type RunAdminCommand } from "./admin-server.ts";
import type { ConsoleOptions } from "./console.ts";
import { FeedPool } from "./events/feeds.ts";
import { GatewaySessions } from "./gateway-sessions.ts";
import { Callers, plainAddress } from "./http/callers.ts";
import { type ClientLimitOptions, ClientLimits } from "./http/client-limits.ts";
import { HttpBufferPool } from "./http/http-buffer-pool.ts";
import { Middleware } from "./http/middleware.ts";
import { OwnIdentity } from "./own-identity.ts";
import { Problem } from "./problem.ts";
import type { TransferLeadership } from "./route.ts";
import { createRouter } from "./router.ts";
import { Servers } from "./servers.ts";
import { SignIns } from "./sign-ins.ts";
import { WalkLimiter } from "./walk-limiter.ts";

/** The total size of the recent events that are buffered for slow or reconnecting readers. */
const MAX_EVENT_BUFFER_BYTES = 32 << 20;
/** The number of concurrent subtree operations. Further ones wait. */
const MAX_WALKS = 8;
/** At this number of HTTP connections, a connection of the client with the most connections is closed. */
const MAX_CONNECTIONS = 10_000;

/** Adds TLS to an HTTP server. Implemented by the server's `Https` class. */
export interface TlsLayer {
  attachTo(server: Server): void;
  /** Returns the TLS protocol and client certificate of a connection. */
  securityOf(socket: Socket): Security | undefined;
  close(): void;
}

export interface GatewayOptions extends ClientLimitOptions {
  /** The servers to connect to: "host:port,host:port/chroot". */
  readonly connectString: string;
  /** Options for the gateway's ZooKeeper sessions, such as TLS and timeouts. */
  readonly client?: ClientOptions;
  /**
   * The admin commands that close sessions and read node history: a URL such as "http://127.0.0.1:8080/commands", or a
   * function in a server's process. Default none.
   */
  readonly admin?: string | RunAdminCommand | undefined;
  /**
   * Performs leadership transfers on behalf of callers, who then need no permission for them. Only for the development
   * ensemble. By default, the caller's own session requests the transfer.
   */
  readonly transferLeadership?: TransferLeadership | undefined;
  /** Set for a gateway in a server's process. By default, sessions connect over TCP. */
  readonly inProcess?: InProcessServer | undefined;
  /** Enables HTTPS, and is closed with the gateway. Default: plain HTTP. */
  readonly https?: TlsLayer | undefined;
  /** Addresses or networks, such as "10.0.0.0/8", whose X-Forwarded-For header is trusted. Default none. */
  readonly trustedProxies?: readonly string[];
  /** The address to listen on. Default 127.0.0.1. */
  readonly host?: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly logger: Logger;
  /** Origins that may use the gateway from a browser (CORS), such as "https://console.example.com". Default none. */
  readonly allowedOrigins?: readonly string[];
  /** Further host names that clients may use, such as "zk.example.com" or "*.example.com". Default none. */
  readonly allowedHosts?: readonly string[];
  /** Serves the web console at /console/. Default: no console. */
  readonly console?: ConsoleOptions | undefined;
  /** The maximum number of concurrent event subscriptions. Default 8,000. */
  readonly maxStreams?: number;
  /** The maximum number of sessions opened through the sessions endpoints. Default 1,000. */
  readonly maxSessions?: number;
  /** The session limit per client address. Default half of `maxSessions`, and at most 16 without `inProcess`. */
  readonly maxSessionsPerClient?: number | undefined;
  /**
   * The maximum number of concurrent identities. Default 40, to stay within a server's maxClientCnxns, or 1,000 with
   * `inProcess`.
   */
  readonly maxIdentities?: number | undefined;
  /** The maximum size of a request body. Default 1,048,575, the default jute.maxbuffer. */
  readonly maxBodyBytes?: number;
  /** The maximum total size of large requests and responses in flight. Default 128 MiB. */
  readonly maxBufferedBytes?: number;
  /**
   * The memory budget to which every buffer that a caller can grow is charged. Default: no limit besides those above.
   */
  readonly budget?: MemoryBudget;
}

export interface Gateway {
  readonly host: string;
  readonly port: number;
  /** Every method and path pattern that the router serves, such as "GET /v1/acl/*". */
  readonly endpoints: readonly string[];
  /** Resolves with the reason if the gateway will never serve data, because it connects as the superuser. */
  readonly refusal: Promise<string> | undefined;
  /** Aborts requests in flight, and closes the listener and all ZooKeeper sessions. */
  close(): Promise<void>;
}

/** The default timeout of a ZooKeeper request. */
const ZOOKEEPER_TIMEOUT_MS = 10_000;
/**
 * Makes the listener reserve as many file descriptors as it can (half of the limit) for a server in the same process.
 */
const MAX_SPARE_DESCRIPTORS = Number.POSITIVE_INFINITY;
/**
 * The default session limit per client address for a standalone gateway. Together with the default of 40 identities, it
 * stays below the servers' default `maxClientCnxns` of 60.
 */
const SESSIONS_OVER_TCP = 16;
const SHARED_IDENTITY_WARNING =
  "gateway: the gateway connects with credentials or Java TLS stores, and every HTTP caller has the permissions of any identity in them. Grant that identity only what anonymous callers may do. Never use a server's certificate or an administrator's credentials";

/**
 * How long an idle connection stays open. It is longer than the idle timeout of common proxies, which could otherwise
 * send a request on a closing connection.
 */
const IDLE_TIMEOUT_MS = 75_000;
const REQUEST_TIMEOUT_MS = 60_000;

function refuseInvalidUrl(error: unknown): Response {
  return new Problem(400, `The URL or the Host header is invalid: ${(error as Error).message}.`).toResponse();
}

/**
 * Starts an HTTP gateway. Every resource that an unauthenticated caller can consume has a limit.
 * @throws the listener's error, such as EADDRINUSE, or ClientOptionError
 */
export async function openGateway(options: GatewayOptions): Promise<Gateway> {
  const { connectString, client = {}, host = "127.0.0.1", logger, inProcess, https } = options;
  const { maxIdentities = inProcess === undefined ? 40 : 1000, maxBodyBytes = 0xfffff } = options;
  const callers = new Callers(options.trustedProxies ?? [], (socket) => https?.securityOf(socket));
  const clientLimits = new ClientLimits(options);
  const { maxSessions = 1000, maxStreams = 8000, budget = new MemoryBudget() } = options;
  const defaultSessionsPerClient = Math.min(
    Math.ceil(maxSessions / 2),
    inProcess === undefined ? SESSIONS_OVER_TCP : maxSessions,
  );
  const sessions = new GatewaySessions({
    maxSessions,
    maxSessionsPerClient: options.maxSessionsPerClient ?? defaultSessionsPerClient,
  });
  // Java key stores are loaded by `configure`, so it counts as a certificate.
  const certificate = client.tls?.cert ?? client.tls?.certFile ?? client.tls?.configure;
  const hasIdentity = client.sasl !== undefined || certificate !== undefined || (client.auth ?? []).length > 0;
  if (hasIdentity) logger.warn(SHARED_IDENTITY_WARNING);
  const accounts = new Accounts({
    connectString,
    inProcess,
    maxIdentities,
    feedPool: new FeedPool({ maxStreams, maxEventBufferBytes: MAX_EVENT_BUFFER_BYTES, budget }),
    client: { requestTimeoutMs: ZOOKEEPER_TIMEOUT_MS, maxRequestBytes: maxBodyBytes, ...client },
  });
  const ownIdentity = hasIdentity ? new OwnIdentity(accounts) : undefined;
  // Each request repeats a check that has failed.
  ownIdentity?.check().catch(() => undefined);
  const servers = new Servers({
    connectString,
    tls: client.tls,
    now: Date.now,
    ownMembership: inProcess?.ownMembership,
  });
  const admin = new AdminServer(options.admin);
  const signIns = new SignIns(10 * maxIdentities, Date.now, budget);
  const errorLog = new LogThrottle({ logger, clock: new NodeClock() });
  const middleware = new Middleware({
    callers,
    clientLimits,
    origins: { allowedOrigins: new Set(options.allowedOrigins) },
    limits: { maxBodyBytes, buffers: new HttpBufferPool(options.maxBufferedBytes ?? 128 << 20, budget) },
    onInternalError: (error, route) => errorLog.error("gateway: internal error; please report it", { route, error }),
  });
  const router = createRouter({
    accounts,
    ownIdentity,
    sessions,
    servers,
    admin,
    transferLeadership: options.transferLeadership,
    signIns,
    middleware,
    console: options.console,
    walks: new WalkLimiter(MAX_WALKS),
    logReads: new WalkLimiter(1),
    clientReports: new WalkLimiter(2),
  });
  const adapterOptions = { overrideGlobalObjects: false, errorHandler: refuseInvalidUrl };
  const handleHttp11 = getRequestListener(router.fetch, adapterOptions);
  // Only HTTP/1.0 may omit the Host header, as the checks of load balancers do. `hostname` stands in for it.
  const handleHttp10 = getRequestListener(router.fetch, { ...adapterOptions, hostname: "localhost" });
  const listener = await listenForHttp({
    host,
    port: options.port,
    logger,
    handle: (request, response) => (request.httpVersion === "1.0" ? handleHttp10 : handleHttp11)(request, response),
    tls: https,
    budget,
    memoryKind: "gateway",
    maxConnections: MAX_CONNECTIONS,
    // A proxy's connections are shared by its clients, so the per-client limit does not apply.
    maxConnectionsOf: (peer) =>
      callers.isProxy(plainAddress(peer))
        ? Number.POSITIVE_INFINITY
        : clientLimits.maxConnectionsOf(plainAddress(peer)),
    alwaysAdmits: false,
    spareDescriptors: MAX_SPARE_DESCRIPTORS,
    idleTimeoutMs: IDLE_TIMEOUT_MS,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    allowedHosts: options.allowedHosts ?? [],
    allowedOrigins: options.allowedOrigins,
    isForwardedHttps: ({ socket, headers }) =>
      headers["x-forwarded-proto"] === "https" && callers.isProxy(plainAddress(socket.remoteAddress ?? "")),
  }).catch(async (error) => {
    https?.close();
    await accounts.close();
    throw error;
  });
  const { port } = listener;
  signIns.setPort(port);
  // An operator may open the console only after the quorum is lost. Monitoring scripts have asked before.
  if (inProcess === undefined && options.console !== undefined) servers.trackMembership(() => accounts.anonymous.zk);
  logger.info("gateway: listening", { host, port });
  return {
    host,
    port,
    endpoints: router.routes.map(({ method, path }) => `${method} ${path}`),
    refusal: ownIdentity?.refusal,
    async close() {
      servers.close();
      https?.close();
      await Promise.all([listener.close(), accounts.close(), sessions.closeAll()]);
      LogThrottle.flush(logger);
    },
  };
}
