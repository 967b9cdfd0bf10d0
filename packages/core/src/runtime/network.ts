import type { Socket } from "node:net";

/** The result of a TLS handshake. */
export interface Security {
  /** The TLS version, for example "TLSv1.3". */
  readonly protocol: string;
  /** The peer's certificate, or null if it presented none. */
  readonly certificate: PeerCertificate | null;
  /**
   * Checks that the peer's certificate belongs to the server that the peer claims to be. Present only on an accepted
   * quorum or election connection for which this check is still outstanding.
   *
   * @param hosts the configured hosts of that server; empty for an unlisted server, which is verified by its address
   * @returns the reason to refuse the connection, or null
   */
  readonly verifyServer?: (hosts: readonly string[]) => Promise<string | null>;
}

export interface PeerCertificate {
  /** The subject name in RFC 2253 format, as in Java: "CN=bob,O=Example". */
  readonly subject: string;
  /** The subject alternative names. `kind` is the X.509 tag: 1 email, 2 DNS, 6 URI, 7 IP address. */
  readonly alternativeNames: readonly { readonly kind: number; readonly name: string }[];
}

/** Options for upgrading an established connection to TLS. */
export interface StartTls {
  /**
   * Wraps the socket in TLS, and calls `onSecure` when the handshake completes. Returns the TLS socket, or null if it is not
   * available yet. In that case it passes the socket to `attach` later, before `onSecure` or with the handshake's error.
   *
   * With zero-copy reads, the chunks that the socket passes to its `push` method are borrowed.
   */
  wrap(socket: Socket, onSecure: () => void, attach: (layer: TlsLayer, error: Error | null) => void): Socket | null;
}

/** The TLS socket of an accepted connection, and the stream that carries its ciphertext. */
export interface TlsLayer {
  readonly secured: Socket;
  readonly transport: {
    readonly heldBytes: number;
    readonly isOutputInTransit: boolean;
    /** A larger write is encrypted in parts, over several event-loop turns. */
    readonly maxWriteBytes: number;
  };
}

/**
 * A TCP-like byte stream: ordered, without message boundaries, and liable to break at any time.
 *
 * The owner sets the callback properties synchronously, in `onConnection` or right after `connect`. They are called in
 * this order: `onConnect` (outgoing connections only), any number of `onData` and `onDrain`, `onEnd` at most once, and
 * finally `onClose` exactly once.
 */
export interface Connection {
  /** The peer's IP address, such as "127.0.0.1" or "::1", never in IPv4-mapped form. Empty until connected. */
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  /** The number of written bytes that the operating system has not yet accepted. */
  readonly bufferedBytes: number;
  /**
   * The memory that the connection holds besides the caller's buffers: input that it read ahead while paused, and its
   * own buffers for output. It can grow without a callback. Only accepted TLS connections, and the connections of
   * I/O threads, hold any.
   */
  readonly heldBytes?: number;
  /**
   * The number of bytes that the operating system has accepted so far, including a part of a large write. Only Node.js
   * connections report it.
   */
  readonly sentBytes?: number | undefined;
  /** Whether `bufferedBytes` wait for an I/O thread or for their encryption, and not for the peer to read. */
  readonly isOutputInTransit?: boolean;
  /** The TLS version and peer certificate. Set by the connection's TLS handshake, if it had one. */
  security?: Security | undefined;
  /** True if the remote address did not come from resolving the peer's host name, so it does not identify the peer. */
  bypassesDns?: boolean;
  /** True once the connection has been destroyed or has failed, which can be before `onClose` is called. */
  readonly isClosed?: boolean;
  /** True if the peer is in this process and enforces its own limits. */
  readonly isInProcess?: boolean;

  onConnect: () => void;
  /** Receives data. The callback may keep `chunk`, unless the connection uses `zeroCopyReads`. */
  onData: (chunk: Uint8Array) => void;
  /** Called when the send buffer is empty again after `write` returned false. */
  onDrain: () => void;
  /** Called when the peer has finished sending. By default it calls `end()`. */
  onEnd: () => void;
  /** Called once the connection is closed. `error` is null after a clean shutdown. */
  onClose: (error: Error | null) => void;
  /**
   * Called by the handshake of an accepted connection when its state changes. It is "queued" while it waits for this
   * server. While it waits for the peer, it is "unanswered" until the server has responded, and "answered" afterwards.
   */
  onHandshakeState?: ((state: "unanswered" | "answered" | "queued") => void) | undefined;

  /**
   * Sends `bytes`, which must not change until `bufferedBytes` no longer counts them. Returns false to signal backpressure:
   * the caller should stop writing until `onDrain`. With TLS, do not write before `onConnect`. Does nothing after `end`,
   * `destroy` or a connection failure.
   */
  write(bytes: Uint8Array): boolean;
  /** Suspends `onData` until `resume`, which applies backpressure to the peer. */
  pause(): void;
  /** Unpauses the connection. The name is that of Node.js streams, and is unrelated to resuming a session. */
  resume(): void;
  /**
   * Enables TCP keep-alive, whose first probe is sent after `idleMs` without traffic. Only Node.js connections support
   * this.
   */
  setKeepAlive?(idleMs: number): void;
  /**
   * Upgrades the connection to TLS. `onConnect` is called on success, and `onClose` with an error on failure. Only
   * Node.js connections support this.
   */
  startTls?(start: StartTls): void;
  /**
   * Runs a handshake in the I/O thread that owns the socket; see `threadHandshake`. It must be called in `onConnection`.
   * On success `security` is set and `onConnect` is called. On failure `onClose` is called.
   *
   * @param slot if it is given, the costly part of the handshake waits until it resolves
   */
  startHandshake?(name: string, slot?: Promise<void>): void;
  /** Flushes the buffered data and ends the stream. The connection closes once both sides have ended. */
  end(): void;
  /** Closes immediately and discards buffered data. `onClose` receives `reason`. */
  destroy(reason?: Error): void;
}

/** See {@link Connection.onHandshakeState}. */
export type HandshakeState = Parameters<NonNullable<Connection["onHandshakeState"]>>[0];

export interface Listener {
  readonly host: string;
  readonly port: number;
  /** Stops accepting connections. Existing connections stay open. */
  close(): Promise<void>;
}

export interface ListenOptions {
  /**
   * The address or name to listen on. If it is omitted, 0.0.0.0 or ::, the listener binds to all addresses; see
   * {@link isWildcardAddress}.
   */
  host?: string;
  /** 0 selects a free port; see `Listener.port`. */
  port: number;
  /** The maximum number of connections waiting to be accepted. Default: the operating system's. */
  backlog?: number;
  /** Sets SO_REUSEPORT, so that several listeners can share the port and its connections. Default false. */
  reusePort?: boolean;
  /** Enables TCP keep-alive, which closes idle connections whose peer has disappeared. Default false. */
  keepAlive?: boolean;
  /**
   * Enables zero-copy reads, which saves an allocation per read. The chunk passed to `onData` is then borrowed: its
   * memory is reused as soon as the callback returns, so the callback must copy anything that it keeps. Default false.
   */
  zeroCopyReads?: boolean;
  /**
   * Limits the time that one event-loop turn spends in `onData`, for all connections together, and the size of a chunk to
   * this. What does not fit is delivered in a later turn. For protocols that have no such limit themselves. Default: no limits.
   */
  pacedChunkBytes?: number;
  /**
   * How long the event loop busy-polls after input before it sleeps. It polls only while the average gap between inputs
   * is at most this long. Ignored without zero-copy reads or on a single CPU. Default 0.
   */
  busyPollMs?: number;
  /**
   * The number of file descriptors to keep free for the rest of the process, at most half of the limit. A connection
   * that would use one is closed immediately and reported to `onError`. Default 0.
   */
  spareDescriptors?: number;
  /**
   * Called when accepting a connection fails, for example because too few file descriptors are left. The listener stays
   * open.
   */
  onError?: (error: Error) => void;
}

export interface ConnectOptions {
  host: string;
  port: number;
  /**
   * Addresses from {@link Network.lookup} to try in turn, instead of resolving `host` again. TLS still verifies the
   * certificate against `host`.
   */
  addresses?: readonly string[];
  /**
   * If DNS denies that `host` exists, connects to its last addresses and sets {@link Connection.bypassesDns}. Servers use
   * it for each other, without `addresses`. A network may ignore it.
   */
  keepsLastAddress?: boolean;
  /**
   * The connection fails with ETIMEDOUT if it is not established within this time. Default: the operating system's
   * timeout.
   */
  timeoutMs?: number;
  /** The local address to connect from. */
  localAddress?: string;
  /** See {@link ListenOptions.zeroCopyReads}. */
  zeroCopyReads?: boolean;
}

/**
 * Opens TCP connections and listeners. Tests and custom transports can replace it.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface Network {
  /** Starts a listener. Rejects with a Node.js error `code` such as EADDRINUSE, EACCES or ENOTFOUND. */
  listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener>;
  /** Starts connecting and returns immediately. `onConnect` or `onClose` reports the outcome asynchronously. */
  connect(options: ConnectOptions): Connection;
  /**
   * Returns the IP addresses of a host name, or none to leave the name to `connect`. A network that has this method must
   * honour `ConnectOptions.addresses`.
   */
  lookup?(host: string): Promise<string[]>;
  /**
   * Calls back once the sockets have been polled and their input has been delivered. Only a network that reads its
   * sockets in other threads has this method. In any other, every event-loop turn does that.
   */
  afterPendingInput?(callback: () => void): void;
}

/** Upgrades a connection to TLS, or closes it if it does not support TLS. */
export function startTls(connection: Connection, start: StartTls): void {
  if (connection.startTls === undefined) connection.destroy(new Error("this network does not support TLS"));
  else connection.startTls(start);
}

/**
 * Whether `host` is 0.0.0.0 or ::, in any notation. As in Java, both mean all IPv4 and IPv6 addresses of the machine.
 * Such an address is valid for listening but not for connecting.
 */
export function isWildcardAddress(host: string): boolean {
  return /^(0+(\.0+){0,3}|0*:[0:]*)$/.test(host);
}

/**
 * Overwrites a borrowed chunk after `onData` returns, so that tests detect a use-after-free. For in-memory networks.
 */
export function poisonBorrowedChunk(chunk: Uint8Array): void {
  chunk.fill(0xa5);
}
