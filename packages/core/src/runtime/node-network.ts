import { readFile } from "node:fs/promises";
import net from "node:net";
import { availableParallelism } from "node:os";
import type tls from "node:tls";
import { UsageError } from "../base/index.ts";
import { acceptPriority } from "./accept-priority.ts";
import { BusyPoll } from "./busy-poll.ts";
import { lastDescriptorFor, usesSpareDescriptor } from "./file-descriptors.ts";
import { InputQueue } from "./input-queue.ts";
import { javaScriptRuntime } from "./javascript-runtime.ts";
import { addressesOf, lastKnownLookup, lookupFor, nameLookup } from "./name-lookup.ts";
import {
  type Connection,
  type ConnectOptions,
  isWildcardAddress,
  type Listener,
  type ListenOptions,
  type Network,
  type StartTls,
  type TlsLayer,
} from "./network.ts";
import { NodeClock } from "./node-clock.ts";
import { reopenWithOnread, sentBytesOf } from "./node-internals.ts";
import { PacedConnection } from "./paced-connection.ts";
import { type AddressRace, connectTimeoutError, raceAddresses } from "./race-addresses.ts";

const IPV4_IN_IPV6 = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i;
const noop = (): void => {};

/** Whether several listeners can share a port with `reusePort`. */
export const canSharePort = (): boolean => process.platform === "linux";

function requireReusePort(): void {
  if (canSharePort()) return;
  const problem = `reusePort needs Linux; this is ${process.platform}. Remove the setting.`;
  throw Object.assign(new Error(problem), { code: "ENOTSUP", syscall: "listen" });
}

/**
 * A Network backed by node:net. Nagle's algorithm is disabled, because callers already batch their writes per
 * event-loop turn.
 */
export class NodeNetwork implements Network {
  async listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    const { port, backlog, keepAlive = false, zeroCopyReads = false, busyPollMs = 0, onError = noop } = options;
    if (options.reusePort) requireReusePort();
    const isZeroCopy = zeroCopyReads && CAN_SHARE_READ_BUFFER;
    const poll = newBusyPoll(busyPollMs);
    const host = await listeningAddress(options.host);
    const lastDescriptor = lastDescriptorFor(options.spareDescriptors ?? 0);
    const { pacedChunkBytes: maxChunkBytes } = options;
    const pacing = maxChunkBytes === undefined ? null : { queue: new InputQueue(new NodeClock()), maxChunkBytes };
    const server = net.createServer(
      { allowHalfOpen: true, noDelay: true, keepAlive, pauseOnConnect: isZeroCopy },
      (socket) => {
        acceptPriority.recordAccept();
        // The peer has reset the connection while it waited to be accepted. Its data would still be readable.
        if (socket.remoteAddress === undefined) return void socket.destroy();
        if (usesSpareDescriptor(socket, lastDescriptor)) return onError(refuseForLackOfDescriptors(socket));
        const connection = isZeroCopy ? acceptZeroCopy(socket, poll) : new NodeConnection(socket);
        onConnection(pacing === null ? connection : new PacedConnection(connection, pacing));
      },
    );
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ host, port, backlog, reusePort: options.reusePort }, () => {
        server.off("error", reject);
        server.on("error", onError);
        resolve(new NodeListener(server));
      });
    });
  }

  connect(options: ConnectOptions): Connection {
    const { host, port, localAddress, timeoutMs, zeroCopyReads = false } = options;
    const connection = new NodeConnection(null);
    const onDenied = (): void => {
      connection.bypassesDns = true;
    };
    const lookup = options.keepsLastAddress ? lastKnownLookup(onDenied) : lookupFor(options);
    const connectOptions = { host, port, localAddress, lookup, noDelay: true, allowHalfOpen: true };
    const callback = (size: number, bytes: Uint8Array) => connection.receive(bytes.subarray(0, size));
    const reads = zeroCopyReads && CAN_SHARE_READ_BUFFER ? { onread: { buffer: readBuffers().large, callback } } : {};
    connection.connectTcp((attempt) => net.connect({ ...connectOptions, ...reads, ...attempt }), timeoutMs);
    return connection;
  }

  lookup(host: string): Promise<string[]> {
    return addressesOf(host);
  }
}

/**
 * A client's TLS settings. Files are read on each connection attempt, so a renewed certificate takes effect without a
 * restart.
 */
export interface TlsOptions {
  /** A PEM file with the trusted CA certificates. Default: the CAs that Node.js trusts. */
  caFile?: string;
  /** A PEM file with the client's certificate chain, for mutual TLS. */
  certFile?: string;
  /** A PEM file with the client's private key, for mutual TLS. */
  keyFile?: string;
  /** The trusted CA certificates in PEM format, instead of `caFile`. */
  ca?: string | Buffer;
  /** The client's certificate chain in PEM format, instead of `certFile`. */
  cert?: string | Buffer;
  /** The client's private key in PEM format, instead of `keyFile`. */
  key?: string | Buffer;
  /** The passphrase of an encrypted private key. */
  passphrase?: string;
  /** The name that the server's certificate must match. Default: the host connected to. */
  serverName?: string;
  /** If false, any server certificate is accepted. This is insecure, so use it only for experiments. Default true. */
  rejectUnauthorized?: boolean;
  /** The lowest TLS version to accept, such as "TLSv1.3". Default: that of Node.js. */
  minVersion?: tls.SecureVersion;
  /**
   * For what the other options cannot express, such as Java key stores. Called for each connection attempt. The result is
   * passed to `tls.connect` and overrides the other options. If it has `verify`, the connection is used only after that
   * has resolved. On Bun and Deno, it may return only `host`, `port`, `servername` and the options above that name no file.
   */
  configure?: (host: string) => Promise<tls.ConnectionOptions & { verify?: (socket: tls.TLSSocket) => Promise<void> }>;
}

type TlsConnectOptions = Awaited<ReturnType<NonNullable<TlsOptions["configure"]>>>;

/** The options that are safe on Bun and Deno. Others can be ignored there, as `crl` is on Deno. */
const PORTABLE_TLS_OPTIONS = new Set([
  "host",
  "port",
  "servername",
  "ca",
  "cert",
  "key",
  "passphrase",
  "rejectUnauthorized",
  "minVersion",
]);

/** Refuses an option that the runtime might ignore, so that a connection is never less secure than its caller asked. */
function portable(options: TlsConnectOptions = {}): TlsConnectOptions {
  if (javaScriptRuntime.isNode) return options;
  const [name] =
    Object.entries(options).find(([key, value]) => value !== undefined && !PORTABLE_TLS_OPTIONS.has(key)) ?? [];
  if (name === undefined) return options;
  throw new UsageError(
    `the TLS option ${name} is not supported on ${javaScriptRuntime.name}; remove it, or use Node.js`,
  );
}

/** Opens TLS connections, such as a client's to the secureClientPort. `onConnect` is called after the TLS handshake. */
export class NodeTlsNetwork implements Pick<Network, "connect" | "lookup"> {
  readonly #options: TlsOptions;

  constructor(options: TlsOptions) {
    this.#options = options;
  }

  connect(target: ConnectOptions): Connection {
    const connection = new NodeConnection(null);
    this.#loadOptions(target)
      .then((options) => connection.connectTls(options, target.timeoutMs))
      .catch((error: Error) =>
        connection.onClose(
          error instanceof UsageError
            ? error
            : new Error(`the TLS files cannot be read: ${error.message}`, { cause: error }),
        ),
      );
    return connection;
  }

  lookup(host: string): Promise<string[]> {
    // The result of `configure` may reach a name that DNS does not know.
    return this.#options.configure === undefined ? addressesOf(host) : addressesOf(host).catch(() => []);
  }

  async #loadOptions(target: ConnectOptions): Promise<TlsConnectOptions> {
    const { host, port, localAddress } = target;
    const { caFile, certFile, keyFile, serverName, configure, ...otherOptions } = this.#options;
    const isAddress = /^[\d.]+$|:/.test(host);
    const servername = serverName ?? (isAddress ? undefined : host);
    return {
      host,
      port,
      ...(target.addresses === undefined ? {} : { lookup: lookupFor(target) }),
      ...(localAddress === undefined ? {} : { localAddress }),
      ...(servername === undefined ? {} : { servername }),
      ...portable(otherOptions),
      ...(caFile === undefined ? {} : { ca: await readFile(caFile) }),
      ...(certFile === undefined ? {} : { cert: await readFile(certFile) }),
      ...(keyFile === undefined ? {} : { key: await readFile(keyFile) }),
      ...portable(await configure?.(host)),
    };
  }
}

/** Closes a connection because file descriptors are running out, and returns the error to report. */
export function refuseForLackOfDescriptors(socket: net.Socket): Error {
  const from = plainAddress(socket.remoteAddress);
  socket.destroy();
  return new Error(
    `closed a connection from ${from} because this process has few file descriptors left: raise its limit (ulimit -n, LimitNOFILE)`,
  );
}

/**
 * Resolves the address to listen on. Returns undefined for a wildcard, which makes Node.js listen on both IPv4 and
 * IPv6; "0.0.0.0" would be IPv4 only.
 */
export async function listeningAddress(host: string | undefined): Promise<string | undefined> {
  if (host === undefined || isWildcardAddress(host)) return undefined;
  if (net.isIP(host) !== 0) return host;
  // The address of a denied name is safe to use, because listening fails if it no longer belongs to this machine.
  const { addresses } = await nameLookup.lastKnown(host);
  // A name may have both IPv4 and IPv6 addresses. Prefer IPv4, as Java does, because some peers know only that address.
  return (addresses.find(({ family }) => family === 4) ?? addresses[0])?.address;
}

/**
 * The size of the read buffer shared by all connections with zero-copy reads. Each read overwrites the previous one. It
 * is large so that large values arrive in fewer chunks.
 */
const READ_BUFFER_BYTES = 256 << 10;
/** The size of the reads that may have to wait in memory: the first of an accepted connection, and all with TLS. */
const SMALL_READ_BYTES = 32 << 10;
let sharedReadBuffers: { readonly large: Uint8Array; readonly small: Uint8Array } | null = null;

/**
 * Whether connections can share one read buffer. On Windows they cannot, because reads of several connections are in
 * flight at once. Bun and Deno do not say when they fill the buffer.
 */
const CAN_SHARE_READ_BUFFER = javaScriptRuntime.isNode && process.platform !== "win32";

function newBusyPoll(forMs: number): BusyPoll | null {
  if (forMs === 0 || availableParallelism() === 1) return null;
  return new BusyPoll({ forMs, now: () => performance.now(), defer: setImmediate });
}

/** Returns the two views of the shared read buffer. A chunk in it is valid only until the next read. */
function readBuffers(): NonNullable<typeof sharedReadBuffers> {
  if (sharedReadBuffers !== null) return sharedReadBuffers;
  const large = new Uint8Array(READ_BUFFER_BYTES);
  sharedReadBuffers = { large, small: large.subarray(0, SMALL_READ_BYTES) };
  return sharedReadBuffers;
}

/** Wraps an accepted, paused socket for zero-copy reads. Without Node.js internals, it falls back to normal reads. */
function acceptZeroCopy(accepted: net.Socket, poll: BusyPoll | null): Connection {
  let connection: NodeConnection | undefined;
  const socket = reopenWithOnread(accepted, {
    buffer: () => (connection?.isSecure === false ? readBuffers().large : readBuffers().small),
    callback: (size, bytes) => {
      if (connection?.isSecure === false) poll?.recordInput();
      return connection?.receive(bytes.subarray(0, size)) ?? true;
    },
  });
  connection = new NodeConnection(socket ?? accepted.resume());
  return connection;
}

class NodeListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly #server: net.Server;

  constructor(server: net.Server) {
    const address = server.address() as net.AddressInfo;
    this.host = address.address;
    this.port = address.port;
    this.#server = server;
  }

  close(): Promise<void> {
    // Do not wait for the callback of `close`, which also waits for all connections to end.
    this.#server.close();
    return Promise.resolve();
  }
}

/** Performs any handshake on a new socket, and then calls `onReady`. */
type Prepare<S> = (socket: S, onReady: () => void) => void;

class NodeConnection implements Connection {
  remoteAddress = "";
  remotePort = 0;
  localAddress = "";
  localPort = 0;
  declare bypassesDns?: boolean;
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = noop;
  /** The outermost socket. It is null until an outgoing connection has reached its peer. */
  #socket: net.Socket | null;
  #abortDial: ((reason?: Error) => void) | null = null;
  /** The calls of `write` and `end` that wait for the socket of an outgoing TCP connection. */
  #deferred: (() => void)[] | null = null;
  /** The TCP socket under TLS, after `startTls`. */
  #plain: net.Socket | null = null;
  #transport: TlsLayer["transport"] | null = null;
  #isSecure = false;
  #isDestroyed = false;
  #error: Error | null = null;

  /** @param socket a connected TCP socket; null if {@link connectTcp} or {@link connectTls} will be called */
  constructor(socket: net.Socket | null) {
    this.#socket = socket;
    if (socket === null) return;
    this.#saveAddresses(socket);
    this.#forwardEvents(socket);
  }

  /** Opens the socket of an outgoing TCP connection. */
  connectTcp(open: AddressRace<net.Socket>["open"], timeoutMs: number | undefined): void {
    const deferred: (() => void)[] = [];
    this.#deferred = deferred;
    this.#dial(open, timeoutMs, (_socket, onReady) => {
      for (const call of deferred.splice(0)) call();
      onReady();
    });
  }

  /** Opens the socket of an outgoing TLS connection. The timeout includes the handshake. */
  connectTls({ verify, ...options }: TlsConnectOptions, timeoutMs: number | undefined): void {
    if (this.#isDestroyed) return this.onClose(null);
    // Loaded on demand, so that a program without TLS starts a few milliseconds sooner.
    const { connect } = process.getBuiltinModule("node:tls");
    this.#isSecure = true;
    const shakeHands = (socket: tls.TLSSocket, onReady: () => void): void => {
      socket.setNoDelay(true);
      if (verify === undefined) return void socket.once("secureConnect", onReady);
      // Nothing that an unverified server sends may be delivered.
      socket.pause();
      socket.once("secureConnect", () => {
        verify(socket).then(
          () => {
            if (socket.destroyed) return;
            socket.resume();
            onReady();
          },
          (error: Error) => socket.destroy(error),
        );
      });
    };
    // A socket from `configure` may be connected already, and then reports no `connect` event.
    if (options.socket !== undefined) this.#use(connect(options), shakeHands, this.#startTimeout(timeoutMs));
    else this.#dial((attempt) => connect({ ...options, ...attempt }), timeoutMs, shakeHands);
  }

  #dial<S extends net.Socket>(open: AddressRace<S>["open"], timeoutMs: number | undefined, prepare: Prepare<S>): void {
    this.#abortDial = raceAddresses({
      open,
      onConnect: (socket) => this.#use(socket, prepare, timeout),
      onFail: (error) => {
        clearTimeout(timeout);
        this.#isDestroyed = true;
        this.onClose(error);
      },
    });
    const timeout = this.#startTimeout(timeoutMs);
  }

  #startTimeout(timeoutMs: number | undefined): NodeJS.Timeout | undefined {
    return timeoutMs === undefined
      ? undefined
      : setTimeout(() => this.destroy(connectTimeoutError(timeoutMs)), timeoutMs);
  }

  #use<S extends net.Socket>(socket: S, prepare: Prepare<S>, timeout: NodeJS.Timeout | undefined): void {
    this.#abortDial = null;
    this.#attach(socket);
    socket.once("close", () => clearTimeout(timeout));
    prepare(socket, () => {
      clearTimeout(timeout);
      this.#saveAddresses(socket);
      this.onConnect();
    });
  }

  get isSecure(): boolean {
    return this.#isSecure;
  }

  get heldBytes(): number {
    return this.#transport?.heldBytes ?? 0;
  }

  get sentBytes(): number {
    const socket = this.#plain ?? this.#socket;
    return socket === null ? 0 : sentBytesOf(socket);
  }

  get isOutputInTransit(): boolean {
    return this.#transport?.isOutputInTransit ?? false;
  }

  /** Handles a zero-copy read. Returns whether the socket may read more. */
  receive(chunk: Uint8Array): boolean {
    if (this.#plain !== null) return this.#plain.push(chunk);
    this.onData(chunk);
    return true;
  }

  startTls({ wrap }: StartTls): void {
    const plain = this.#socket;
    if (plain === null || plain.destroyed) return;
    plain.removeAllListeners("data");
    this.#plain = plain;
    this.#isSecure = true;
    const attach = ({ secured, transport }: TlsLayer, error: Error | null): void => {
      this.#transport = transport;
      this.#attach(secured);
      if (error === null) return;
      this.#error ??= error;
      secured.destroy();
    };
    const secured = wrap(plain, () => this.onConnect(), attach);
    if (secured !== null) this.#attach(secured);
  }

  #attach(socket: net.Socket): void {
    this.#socket = socket;
    this.#forwardEvents(socket);
  }

  /** Forwards a socket's events. Once TLS wraps the socket, only its errors are still relevant. */
  #forwardEvents(socket: net.Socket): void {
    const isOutermost = () => socket === this.#socket;
    // Pass a plain Uint8Array. Buffer's `slice` does not copy, and code that sees both types runs slower.
    socket.on("data", ({ buffer, byteOffset, length }: Buffer) =>
      this.onData(new Uint8Array(buffer, byteOffset, length)),
    );
    socket.on("drain", () => isOutermost() && this.onDrain());
    socket.on("end", () => isOutermost() && this.onEnd());
    socket.on("error", (error) => {
      this.#error ??= error;
      // A TLS socket does not close by itself after a corrupt record.
      socket.destroy();
    });
    socket.on("close", () => isOutermost() && this.onClose(this.#error));
  }

  /** Saves the addresses, which the socket no longer reports after it closes. */
  #saveAddresses(socket: net.Socket): void {
    this.remoteAddress = plainAddress(socket.remoteAddress);
    this.remotePort = socket.remotePort ?? 0;
    this.localAddress = plainAddress(socket.localAddress);
    this.localPort = socket.localPort ?? 0;
  }

  get isClosed(): boolean {
    return this.#socket?.destroyed ?? this.#isDestroyed;
  }

  /**
   * The number of written bytes that are still buffered. A TLS socket lowers `writableLength` asynchronously, and emits
   * "drain" only if `write` returned false. So for TLS this is 0 unless a "drain" or a "close" event will follow.
   */
  get bufferedBytes(): number {
    const socket = this.#socket;
    if (socket === null) return 0;
    return !this.#isSecure || socket.writableNeedDrain || socket.writableEnded ? socket.writableLength : 0;
  }

  /**
   * Writes to the socket. A TLS socket encrypts the bytes immediately if its queue is empty and they are not too many.
   * Otherwise it reads them later. Below the high-water mark, `bufferedBytes` does not show that, and the caller may
   * reuse the buffer, so they are copied first. Copies of large writes would cause many full garbage collections.
   */
  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    if (socket === null) return this.#deferWrite(bytes);
    if (!socket.writable) return false;
    const isSplit = this.#transport !== null && bytes.length > this.#transport.maxWriteBytes;
    const isReadLater = this.#isSecure && (socket.writableLength > 0 || socket.connecting || isSplit);
    const needsCopy = isReadLater && socket.writableLength + bytes.length < socket.writableHighWaterMark;
    return socket.write(needsCopy ? Uint8Array.prototype.slice.call(bytes) : bytes);
  }

  #deferWrite(bytes: Uint8Array): boolean {
    if (this.#deferred === null || this.#isDestroyed) return false;
    const copy = Uint8Array.from(bytes);
    this.#deferred.push(() => this.write(copy));
    return true;
  }

  pause(): void {
    this.#socket?.pause();
  }

  resume(): void {
    this.#socket?.resume();
  }

  setKeepAlive(idleMs: number): void {
    (this.#plain ?? this.#socket)?.setKeepAlive(true, idleMs);
  }

  end(): void {
    if (this.#socket === null) this.#deferred?.push(() => this.end());
    // Calling `end` on a closed socket would create an unused error with a costly stack trace.
    if (this.#socket?.writable) this.#socket.end();
  }

  destroy(reason?: Error): void {
    this.#isDestroyed = true;
    this.#abortDial?.(reason);
    this.#socket?.destroy(reason);
  }
}

function plainAddress(address: string | undefined): string {
  if (address === undefined) return "";
  return IPV4_IN_IPV6.exec(address)?.[1] ?? address;
}
