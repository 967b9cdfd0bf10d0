/** The gateway's port, and its sessions with the servers behind it. What strangers can cost is bounded by name. */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { ClientOptions } from "@vivarium/client";
import { type Logger, LogThrottle, listenForHttp, MemoryBudget, type Security } from "@vivarium/core/runtime";
import { Accounts, type Inside } from "./accounts.ts";
import { AdminServer, type RunAdminCommand } from "./admin-server.ts";
import type { ConsoleOptions } from "./console.ts";
import { FeedPool } from "./events/feeds.ts";
import { pagesOf } from "./pages.ts";
import { BufferPool } from "./port/buffer-pool.ts";
import { Callers, plainAddress } from "./port/callers.ts";
import { Reception } from "./port/reception.ts";
import { type ShareLimits, Shares } from "./port/shares.ts";
import { Problem } from "./problem.ts";
import { Servers } from "./servers.ts";
import { Sessions } from "./sessions.ts";
import { SignIns } from "./sign-ins.ts";
import { WalkLimiter } from "./walk-limiter.ts";

/** What makes a port speak HTTPS: `Https` of @vivarium/tls is one. */
export interface TlsLayer {
  layUnder(server: Server): void;
  /** What the handshake of a connection has found out. */
  securityOf(socket: Socket): Security | undefined;
  close(): void;
}

export interface GatewayOptions extends ShareLimits {
  /** The servers behind it: "host:port,host:port/chroot". */
  readonly connectString: string;
  /** Of the sessions with them: TLS, timeouts. */
  readonly client?: ClientOptions;
  /**
   * The admin commands that close sessions and read node history: a URL such as "http://127.0.0.1:8080/commands", or a
   * function in a server's process. Default none.
   */
  readonly admin?: string | RunAdminCommand | undefined;
  /** For a gateway in a server's process. Default none: sessions go over the network. */
  readonly inside?: Inside | undefined;
  /** Ends with the gateway. Default none: plain HTTP. */
  readonly https?: TlsLayer | undefined;
  /** Whose X-Forwarded-For is believed: addresses, or networks such as "10.0.0.0/8". Default nobody's. */
  readonly trustedProxies?: readonly string[];
  /** Default 127.0.0.1: only for this machine. */
  readonly host?: string;
  /** 0: any free one. */
  readonly port: number;
  readonly logger: Logger;
  /** Sites whose pages may use the gateway from a browser, such as "https://console.example.com". Default none. */
  readonly allowedOrigins?: readonly string[];
  /** Further host names that clients may use, such as "zk.example.com" or "*.example.com". Default none. */
  readonly allowedHosts?: readonly string[];
  /** A page at /console/ on which people look at the tree, and perhaps change it. Default none. */
  readonly console?: ConsoleOptions | undefined;
  /** Open HTTP connections. Beyond it, the client with the most loses one. Default 10 000. */
  readonly maxConnections?: number;
  /** Readers of live events at a time. Default 8 000. */
  readonly maxStreams?: number;
  /** Sessions held for others at a time. Default 1 000. */
  readonly maxSessions?: number;
  /** The same for one address. Default half of `maxSessions`; without `inside` at most 16. */
  readonly maxSessionsPerClient?: number | undefined;
  /** Different users at a time. Default 40, within the maxClientCnxns of a server; with `inside` 1 000. */
  readonly maxIdentities?: number | undefined;
  /** Of a request. Default 1 048 575, the servers' jute.maxbuffer. */
  readonly maxBodyBytes?: number;
  /** Of all large requests and answers that are on their way. Default 128 MiB. */
  readonly maxBufferedBytes?: number;
  /** Recent events kept for all readers together. Default 32 MiB, and never more than an eighth of `budget`. */
  readonly maxJournalBytes?: number;
  /** Operations on whole subtrees that run at a time; more wait. Default 8. */
  readonly maxWalks?: number;
  /** Every buffer that a caller can grow is charged here. Default: no limit besides those above. */
  readonly budget?: MemoryBudget;
  /** Whether /znodes/v1 may answer with JSONP. Default false. */
  readonly allowsJsonp?: boolean;
}

export interface Gateway {
  readonly host: string;
  readonly port: number;
  /** Every method and path pattern that the router serves, such as "GET /v1/acl/*". */
  readonly endpoints: readonly string[];
  /** Ends what is under way, and the sessions with the servers. */
  close(): Promise<void>;
}

/** Within which a call to ZooKeeper must be answered. */
const PATIENCE_MS = 10_000;
/** File descriptors that HTTP leaves to the process: the server in it has files and clients of its own. */
const HALF_OF_ALL = Number.POSITIVE_INFINITY;
/** With the 40 identities, the sessions of one address stay below the servers' default `maxClientCnxns` of 60. */
const SESSIONS_OVER_TCP = 16;
const SHARED_IDENTITY =
  "gateway: it authenticates to the servers, so every HTTP caller has the permissions of that identity. Grant it only what anonymous callers may do, or run the gateway in the server's process";

/** Longer than that of common proxies, which would otherwise send a request into a connection that is closing. */
const IDLE_TIMEOUT_MS = 75_000;
const REQUEST_TIMEOUT_MS = 60_000;

function refuseInvalidUrl(error: unknown): Response {
  return new Problem(400, `The address or the Host header is invalid: ${(error as Error).message}.`).toResponse();
}

/** @throws the error of listening, such as EADDRINUSE; ClientOptionError */
export async function openGateway(options: GatewayOptions): Promise<Gateway> {
  const { connectString, client = {}, host = "127.0.0.1", logger, inside, https } = options;
  const { maxConnections = 10_000, maxIdentities = inside === undefined ? 40 : 1000, maxBodyBytes = 0xfffff } = options;
  const callers = new Callers(options.trustedProxies ?? [], (socket) => https?.securityOf(socket));
  const shares = new Shares(options);
  const { maxSessions = 1000, maxStreams = 8000, maxJournalBytes = 32 << 20, budget = new MemoryBudget() } = options;
  const sessionShare = Math.min(Math.ceil(maxSessions / 2), inside === undefined ? SESSIONS_OVER_TCP : maxSessions);
  const sessions = new Sessions({ maxSessions, maxSessionsPerClient: options.maxSessionsPerClient ?? sessionShare });
  if (client.sasl !== undefined || client.tls?.cert !== undefined || (client.auth ?? []).length > 0) {
    logger.warn(SHARED_IDENTITY);
  }
  const accounts = new Accounts({
    connectString,
    inside,
    maxIdentities,
    feedPool: new FeedPool({ maxStreams, maxJournalBytes, budget }),
    client: { requestTimeoutMs: PATIENCE_MS, maxRequestBytes: maxBodyBytes, ...client },
  });
  const servers = new Servers({ connectString, tls: client.tls, now: Date.now });
  const admin = new AdminServer(options.admin);
  const signIns = new SignIns(10 * maxIdentities, Date.now, budget);
  const faultLog = new LogThrottle({ logger, now: () => performance.now() });
  const reception = new Reception({
    callers,
    shares,
    origins: { allowedOrigins: new Set(options.allowedOrigins) },
    limits: { maxBodyBytes, buffers: new BufferPool(options.maxBufferedBytes ?? 128 << 20, budget) },
    onFault: (error, page) => faultLog.error("a fault of the gateway; please report it", { page, error }),
  });
  const pages = pagesOf({
    accounts,
    sessions,
    servers,
    admin,
    signIns,
    reception,
    console: options.console,
    walks: new WalkLimiter(options.maxWalks ?? 8),
    logReads: new WalkLimiter(1),
    allowsJsonp: options.allowsJsonp ?? false,
  });
  const listener = await listenForHttp({
    host,
    port: options.port,
    logger,
    handle: getRequestListener(pages.fetch, { overrideGlobalObjects: false, errorHandler: refuseInvalidUrl }),
    tls: https,
    maxConnections,
    // A proxy's connections belong to all its clients.
    maxConnectionsOf: (peer) =>
      callers.isProxy(plainAddress(peer)) ? Number.POSITIVE_INFINITY : shares.maxConnectionsOf(plainAddress(peer)),
    alwaysAdmits: false,
    spareDescriptors: HALF_OF_ALL,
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
  signIns.listensOn(port);
  logger.info("gateway: listening", { host, port });
  return {
    host,
    port,
    endpoints: pages.routes.map(({ method, path }) => `${method} ${path}`),
    async close() {
      https?.close();
      await Promise.all([listener.close(), accounts.close(), sessions.closeAll()]);
    },
  };
}
