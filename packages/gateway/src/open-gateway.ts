/** The gateway's port, and its sessions with the servers behind it. What strangers can cost is bounded by name. */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import type { ClientOptions } from "@vivarium/client";
import { type Logger, listenForHttp, type Security } from "@vivarium/runtime";
import { Accounts, type Inside } from "./accounts.ts";
import { AdminServer, type RunAdminCommand } from "./admin-server.ts";
import type { ConsoleOptions } from "./console.ts";
import { Seats } from "./events/feeds.ts";
import { pagesOf } from "./pages.ts";
import { Callers, isLoopback } from "./port/callers.ts";
import { httpServerOf, shareConnections } from "./port/http-server.ts";
import { Reception } from "./port/reception.ts";
import { type ShareLimits, Shares } from "./port/shares.ts";
import { Servers } from "./servers.ts";
import { Sessions } from "./sessions.ts";
import { SignIns } from "./sign-ins.ts";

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
  /** A page at /console/ on which people look at the tree, and perhaps change it. Default none. */
  readonly console?: ConsoleOptions | undefined;
  /** HTTP connections at a time; more are closed at once. Default 10 000. */
  readonly maxConnections?: number;
  /** Readers of live events at a time. Default 8 000. */
  readonly maxStreams?: number;
  /** Sessions held for others at a time. Default 1 000. */
  readonly maxSessions?: number;
  /** Different users at a time. Default 40, within the maxClientCnxns of a server; with `inside` 1 000. */
  readonly maxIdentities?: number | undefined;
  /** Of a request. Default 1 048 575, the servers' jute.maxbuffer. */
  readonly maxBodyBytes?: number;
  /** Of all large requests and answers that are on their way. Default 128 MiB. */
  readonly maxBufferedBytes?: number;
}

export interface Gateway {
  readonly host: string;
  readonly port: number;
  /** Ends what is under way, and the sessions with the servers. */
  close(): Promise<void>;
}

/** Within which a call to ZooKeeper must be answered. */
const PATIENCE_MS = 10_000;
/** File descriptors that HTTP leaves to the process: the server in it has files and clients of its own. */
const HALF_OF_ALL = Number.POSITIVE_INFINITY;

/** @throws the error of listening, such as EADDRINUSE; ClientOptionError */
export async function openGateway(options: GatewayOptions): Promise<Gateway> {
  const { connectString, client = {}, host = "127.0.0.1", logger, inside, https } = options;
  const { maxConnections = 10_000, maxIdentities = inside === undefined ? 40 : 1000, maxBodyBytes = 0xfffff } = options;
  const callers = new Callers(options.trustedProxies ?? [], (socket) => https?.securityOf(socket));
  const shares = new Shares(options);
  const sessions = new Sessions(options.maxSessions ?? 1000);
  const accounts = new Accounts({
    ...{ connectString, inside, maxIdentities, seats: new Seats(options.maxStreams ?? 8000) },
    client: { requestTimeoutMs: PATIENCE_MS, maxRequestBytes: maxBodyBytes, ...client },
  });
  const servers = new Servers({ connectString, tls: client.tls, now: Date.now });
  const admin = new AdminServer(options.admin);
  const signIns = new SignIns(10 * maxIdentities, Date.now);
  // By HTTPS no browser takes the gateway for a site whose name is not in its certificate.
  const isLocal = https === undefined && (host === "localhost" || isLoopback(host));
  const reception = new Reception({
    ...{ callers, shares, origins: { allowedOrigins: new Set(options.allowedOrigins), isLocal } },
    limits: { maxBodyBytes, freeBytes: options.maxBufferedBytes ?? 128 << 20 },
    onFault: (error, page) => logger.error("a fault of the gateway; please report it", { page, error }),
  });
  const server = httpServerOf(
    pagesOf({ accounts, sessions, servers, admin, signIns, reception, console: options.console }),
  );
  https?.layUnder(server);
  shareConnections(server, callers, shares);
  const listener = await listenForHttp(server, {
    ...{ host, port: options.port, maxConnections, spareDescriptors: HALF_OF_ALL, logger },
  }).catch(async (error) => {
    https?.close();
    await accounts.close();
    throw error;
  });
  const { port } = listener;
  signIns.listensOn(port);
  logger.info("gateway: listening", { host, port });
  return {
    ...{ host, port },
    async close() {
      https?.close();
      await Promise.all([listener.close(), accounts.close(), sessions.closeAll()]);
    },
  };
}
