/**
 * The listener of every HTTP port: admin, metrics and gateway.
 *
 *   connection ─► file descriptors ─► connection pool ─► TLS ─► input limits ─► one request at a time ─► Host ─► CSRF ─► handler
 */
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { hostname } from "node:os";
import type { Duplex } from "node:stream";
import type { MemoryAccounts, MemoryKind } from "../base/index.ts";
import { acceptPriority } from "./accept-priority.ts";
import { lastDescriptorFor, usesSpareDescriptor } from "./file-descriptors.ts";
import { clientKeyOf } from "./http-client-key.ts";
import { ConnectionPool, type ConnectionPoolOptions } from "./http-connection-pool.ts";
import {
  type BrowserPolicy,
  DEFENSIVE_HEADERS,
  type HttpRefusal,
  isKnownHost,
  mayBeHttps,
  refuseCrossSite,
  refuseUnknownHost,
  refuseUnknownOrigin,
} from "./http-csrf-protection.ts";
import { InputQueue } from "./input-queue.ts";
import { type Logger, LogThrottle } from "./log/index.ts";
import type { ListenOptions } from "./network.ts";
import { NodeClock } from "./node-clock.ts";
import { answerAfterHalfClose } from "./node-internals.ts";
import { listeningAddress, refuseForLackOfDescriptors } from "./node-network.ts";

export interface HttpListenOptions
  extends Required<Pick<ListenOptions, "host" | "port" | "spareDescriptors">>,
    ConnectionPoolOptions {
  /** Handles the requests that pass all checks. */
  readonly handle: RequestListener;
  /** Adds TLS to the server before it starts listening. */
  readonly tls?: { attachTo(server: Server): void } | undefined;
  /** The most connections that the client at an address may hold; Infinity for no limit. */
  readonly maxConnectionsOf: (address: string) => number;
  /** How long a connection stays open between requests; 0 for no limit. */
  readonly idleTimeoutMs: number;
  /** How long a complete request may take to arrive. */
  readonly requestTimeoutMs: number;
  /** Names of this server besides `host` and the machine's host name; see {@link BrowserPolicy}. */
  readonly allowedHosts: readonly string[];
  readonly allowedOrigins?: readonly string[] | undefined;
  /** Paths that are served under any `Host`. They must expose nothing sensitive. */
  readonly healthCheckPaths?: readonly string[] | undefined;
  /** Whether a GET or HEAD request changes something, so that the CSRF check applies to it as to other methods. */
  readonly changesState?: ((request: IncomingMessage) => boolean) | undefined;
  /** Whether the client used HTTPS to reach a trusted proxy. Default false. */
  readonly isForwardedHttps?: ((request: IncomingMessage) => boolean) | undefined;
  /**
   * Whether a client that has closed its sending side still gets its response. Default false, because a handler then cannot
   * tell that its client has left.
   */
  readonly allowsHalfClose?: boolean | undefined;
  /** Waiting requests and unread input are charged to this budget, as `memoryKind`. */
  readonly budget: MemoryAccounts;
  readonly memoryKind: MemoryKind;
  readonly logger: Logger;
}

export interface HttpListener {
  readonly port: number;
  /** Stops listening and closes all connections, including those with requests in flight. */
  close(): Promise<void>;
}

/** How long the headers of a request may take to arrive. */
const HEADERS_TIMEOUT_MS = 10_000;
const TIMEOUT_CHECK_INTERVAL_MS = 2000;
/** The most headers of a request. Node.js limits their total size to 16 KiB. */
const MAX_HEADERS = 100;
const SAFE_METHODS = new Set(["GET", "HEAD", "OPTIONS"]);

const unknownHostRequests = new WeakSet<IncomingMessage>();

/**
 * Whether a request has an unknown `Host` and was accepted only because it did not seem to come from a browser. Do not
 * authorize sensitive operations for such a request by its IP address alone.
 */
export const hasUnknownHost = (request: IncomingMessage): boolean => unknownHostRequests.has(request);

/**
 * Starts an HTTP server.
 *
 * @throws the listen error, such as EADDRINUSE
 */
export async function listenForHttp(options: HttpListenOptions): Promise<HttpListener> {
  // Loaded on demand: clients and servers without an HTTP port import this package too.
  const { createServer, STATUS_CODES } = await import("node:http");
  const { CountedResponse, limitInput } = await import("./http-input.ts");
  const { port, logger } = options;
  const clock = new NodeClock();
  const log = new LogThrottle({ logger, clock });
  const queue = new InputQueue(clock);
  const onError = (error: Error) => log.warn("could not accept a connection for HTTP", { port, error });
  const host = await listeningAddress(options.host);
  const policy: BrowserPolicy = {
    isLoopback: host !== undefined && /^(?:::ffff:)?127\.|^[0:]+:0*1$/i.test(host),
    allowedHosts: [options.host, hostname(), ...options.allowedHosts],
    allowedOrigins: new Set(options.allowedOrigins),
  };
  const connections = new Connections(options, log, onError);
  const problemOf = ({ status, detail }: HttpRefusal) =>
    JSON.stringify({ title: STATUS_CODES[status], status, detail });

  const serve: RequestListener = (request, response) => {
    connections.track(request, response);
    for (const [name, value] of DEFENSIVE_HEADERS) response.setHeader(name, value);
    const refusal = refusalOf(request, policy, options);
    if (refusal === undefined) return options.handle(request, response);
    response.writeHead(refusal.status, { "content-type": "application/problem+json", "cache-control": "no-store" });
    response.end(problemOf(refusal));
  };
  const server = createServer(
    {
      headersTimeout: HEADERS_TIMEOUT_MS,
      requestTimeout: options.requestTimeoutMs,
      keepAliveTimeout: options.idleTimeoutMs,
      connectionsCheckingInterval: TIMEOUT_CHECK_INTERVAL_MS,
      requireHostHeader: false,
      ServerResponse: CountedResponse,
    },
    oneAtATime(serve, queue),
  );
  server.maxHeadersCount = MAX_HEADERS;
  if (options.allowsHalfClose) answerAfterHalfClose(server);
  limitInput(server, { budget: options.budget, memoryKind: options.memoryKind, log, queue });
  server.on("clientError", ({ code = "", message }: NodeJS.ErrnoException, socket: Duplex) => {
    const refusal = PARSE_ERRORS[code] ?? { status: 400, detail: `This is not HTTP/1.1. ${message}.` };
    const body = problemOf(refusal);
    const head = `HTTP/1.1 ${refusal.status} ${STATUS_CODES[refusal.status]}\r\ncontent-type: application/problem+json\r\n`;
    if (socket.writable)
      socket.write(`${head}content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`);
    socket.destroy();
  });
  options.tls?.attachTo(server);
  server.on("connection", (socket: Socket) => {
    acceptPriority.recordAccept();
    connections.accept(socket);
  });

  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port }, () => {
      server.off("error", reject);
      server.on("error", onError);
      resolve();
    });
  });
  return {
    port: (server.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

const PARSE_ERRORS: Readonly<Record<string, HttpRefusal>> = {
  HPE_HEADER_OVERFLOW: {
    status: 431,
    detail: `The URL and headers are too large. Send at most ${MAX_HEADERS} headers and 16 KiB.`,
  },
  ERR_HTTP_REQUEST_TIMEOUT: { status: 408, detail: "The request did not arrive in time. Send it without pausing." },
};

function refusalOf(
  request: IncomingMessage,
  policy: BrowserPolicy,
  options: HttpListenOptions,
): HttpRefusal | undefined {
  const { headers, socket, method = "", url = "" } = request;
  // Over HTTPS the browser has checked the name against the certificate.
  const isHttps = "encrypted" in socket || (options.isForwardedHttps?.(request) && mayBeHttps(headers));
  const isHostSafe = isHttps || isKnownHost(headers.host, policy);
  if (!isHostSafe && !options.healthCheckPaths?.includes(url.split("?", 1)[0] ?? "")) {
    const refusal = refuseUnknownHost(headers, policy);
    if (refusal !== undefined) return refusal;
    unknownHostRequests.add(request);
  }
  if (!SAFE_METHODS.has(method)) return refuseCrossSite(headers, policy);
  if (!options.changesState?.(request)) return undefined;
  return refuseCrossSite(headers, policy) ?? refuseUnknownOrigin(headers);
}

/** Starts a request only after the previous response on its connection has been sent. Node.js would start it at once. */
function oneAtATime(listener: RequestListener, queue: InputQueue): RequestListener {
  return (request, response) => {
    if (response.socket !== null) return listener(request, response);
    const { socket } = request;
    const start = (): void => {
      // A handler releases its resources at the "close" event, which may have passed.
      if (!socket.destroyed) listener(request, response);
    };
    response.once("socket", () => queue.push(clientKeyOf(socket.remoteAddress ?? ""), start));
  };
}

function announcesBody({ headers }: IncomingMessage): boolean {
  const { "content-length": length = "0", "transfer-encoding": encoding } = headers;
  return length !== "0" || encoding !== undefined;
}

interface PooledConnection {
  /** The TCP socket. With TLS, the TLS socket replaces it at the first request. */
  socket: Socket;
  /** The response in progress. */
  response: ServerResponse | undefined;
}

/** Reports the sockets of one port to its pool, and closes those that the pool evicts. */
class Connections {
  readonly #options: HttpListenOptions;
  readonly #log: LogThrottle;
  readonly #onError: (error: Error) => void;
  readonly #lastDescriptor: number;
  readonly #pool: ConnectionPool<PooledConnection>;
  /**
   * The connections by their addresses and port, used to find the connection of a TLS socket. A TLS socket has no
   * public reference to its TCP socket, but it has the same endpoints.
   */
  readonly #byEndpoints = new Map<string, PooledConnection>();
  readonly #bySocket = new WeakMap<Socket, PooledConnection>();

  constructor(options: HttpListenOptions, log: LogThrottle, onError: (error: Error) => void) {
    this.#options = options;
    this.#log = log;
    this.#onError = onError;
    this.#lastDescriptor = lastDescriptorFor(options.spareDescriptors);
    this.#pool = new ConnectionPool(options);
  }

  accept(socket: Socket): void {
    const address = socket.remoteAddress;
    if (address === undefined) return void socket.destroy();
    if (usesSpareDescriptor(socket, this.#lastDescriptor)) {
      this.#onError(refuseForLackOfDescriptors(socket));
      // Evict a connection to free a descriptor for the client's next attempt.
      this.#pool.evictFor(address)?.socket.destroy();
      return;
    }
    const connection: PooledConnection = { socket, response: undefined };
    const endpoints = endpointsOf(socket);
    this.#byEndpoints.set(endpoints, connection);
    socket.once("close", () => {
      this.#pool.remove(connection);
      if (this.#byEndpoints.get(endpoints) === connection) this.#byEndpoints.delete(endpoints);
    });
    const victim = this.#pool.add(connection, address, this.#options.maxConnectionsOf(address));
    if (victim === undefined) return;
    const fields = { port: socket.localPort, client: victim.socket.remoteAddress };
    this.#log.warn("closed an HTTP connection to stay within the connection limits", fields);
    victim.socket.destroy();
  }

  /** Marks the connection as busy from the end of the request to the end of the response. */
  track(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#connectionOf(request.socket);
    if (connection === undefined) return;
    const mark = (state: "idle" | "busy") => {
      // Ignore late events of an earlier request, which can arrive after the next request has started.
      if (connection.response !== response) return;
      this.#pool.mark(connection, state);
      if (state === "idle") connection.response = undefined;
    };
    const hasBody = announcesBody(request);
    this.#pool.mark(connection, hasBody ? "idle" : "busy");
    connection.response = response;
    if (hasBody) request.on("end", () => mark("busy"));
    response.on("close", () => mark("idle"));
  }

  #connectionOf(socket: Socket): PooledConnection | undefined {
    const cachedConnection = this.#bySocket.get(socket);
    if (cachedConnection !== undefined) return cachedConnection;
    const connection = this.#byEndpoints.get(endpointsOf(socket));
    if (connection === undefined) return undefined;
    connection.socket = socket;
    this.#bySocket.set(socket, connection);
    return connection;
  }
}

const endpointsOf = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
