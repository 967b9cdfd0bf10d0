/**
 * Byte streams between two ends, as TCP gives them: in order, without boundaries, and cut off at any moment.
 *
 * A connection tells its owner what happens through four plain properties, set before any of them can be called:
 * directly in `onConnection`, or directly after `connect`. Order: onConnect (only `connect`), then any number of
 * onData and onDrain, onEnd at most once, then, whatever happened, onClose exactly once and nothing after it.
 */
import type { Socket } from "node:net";

/** What a handshake has found out about the other end. */
export interface Security {
  /** For example "TLSv1.3". */
  readonly protocol: string;
  /** The certificate that the other end has proven to hold; null when it has shown none. */
  readonly certificate: PeerCertificate | null;
  /**
   * Present on an accepted quorum or election connection whose certificate still has to be matched with the server that
   * it claims to be.
   *
   * @param hosts the configured hosts of that server; empty for an unlisted server, which is verified by its address
   * @returns why the connection must be refused, or null
   */
  readonly verifyServer?: (hosts: readonly string[]) => Promise<string | null>;
}

export interface PeerCertificate {
  /** The subject's name as RFC 2253 writes it, and Java: "CN=bob,O=Example". */
  readonly subject: string;
  /** Its subject alternative names, each with its kind by the number of X.509: 1 mail, 2 DNS, 6 URI, 7 IP address. */
  readonly alternativeNames: readonly { readonly kind: number; readonly name: string }[];
}

/** How TLS begins on a connection that stands. */
export interface StartTls {
  /** Lays TLS over the socket, and calls `onSecure` when both ends agree. */
  wrap(socket: Socket, onSecure: () => void): Socket;
  /** What was read already and belongs to TLS. */
  readonly received?: Uint8Array;
}

export interface Connection {
  /** The other end as numbers ("127.0.0.1", "::1"); an IPv4 address never appears in its IPv6 form. "" until connected. */
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  /** Bytes written here that the operating system has not yet taken. */
  readonly bufferedBytes: number;
  /** Set by the handshake that this connection began with, if there was one. */
  security?: Security;
  /** True: the other end is in this process, and has limits of its own. */
  readonly isInside?: boolean;

  onConnect: () => void;
  /** `chunk` is this callback's to keep, unless the connection lends its input. */
  onData: (chunk: Uint8Array) => void;
  /** All of what made `write` return false has left. */
  onDrain: () => void;
  /** The other end will send no more. Does `end()` unless replaced. */
  onEnd: () => void;
  /** It is over; `error` says why unless both ends agreed. Nothing more will be sent or received. */
  onClose: (error: Error | null) => void;

  /**
   * Sends all of `bytes`, which must not change until they have left. False: more is waiting than is good, so stop until
   * onDrain. After `end` or `destroy`, and after the connection broke, it does nothing.
   */
  write(bytes: Uint8Array): boolean;
  /** No onData until `resume`; the other end is slowed down in turn. */
  pause(): void;
  resume(): void;
  /**
   * From here on bytes go through TLS; `onConnect` tells when it stands, `onClose` with an error when it does not. Only
   * connections of Node.js can.
   */
  startTls?(start: StartTls): void;
  /** Sends what is waiting, then says that no more follows. The connection closes when both ends have done so. */
  end(): void;
  /** Closes now; what is waiting is lost. `onClose` gets the reason, if there is one. */
  destroy(reason?: Error): void;
}

export interface Listener {
  readonly host: string;
  readonly port: number;
  /** Accepts no more; connections that exist stay. */
  close(): Promise<void>;
}

export interface ListenOptions {
  /** Address or name to listen on; without it, and for 0.0.0.0 as for ::, every address of this machine: see isEveryAddress. */
  host?: string;
  /** 0: any free port; see `Listener.port`. */
  port: number;
  /** Connections that may wait to be accepted. Default: the operating system's. */
  backlog?: number;
  /** Others who say so too may listen on the same port, and each gets a share of the connections. Default false. */
  reusePort?: boolean;
  /** The operating system probes idle connections and breaks those whose other end has vanished. Default false. */
  keepAlive?: boolean;
  /**
   * What `onData` gets is lent: it lies in memory that is used again as soon as the call returns, so what is to be kept
   * has to be copied. It saves an allocation for each read of each connection. Default false.
   */
  lendsInput?: boolean;
  /**
   * After input, the event loop looks for more for this long before it sleeps, as long as input comes that quickly. A
   * request for speed: without `lendsInput`, and where no second processor is free, it is not heeded. Default 0.
   */
  busyPollMs?: number;
  /**
   * So many file descriptors stay free, for whatever else the process opens: a connection that would take one of them is
   * closed at once, and `onError` is told. Half of all at most. Default 0.
   */
  spareDescriptors?: number;
  /** Accepting failed, for example because too few file descriptors are left; the listener goes on. */
  onError?: (error: Error) => void;
}

export interface ConnectOptions {
  host: string;
  port: number;
  /** Gives up, with an error, when not connected after this time. Default: the operating system's patience. */
  timeoutMs?: number;
  /** The local address to connect from. */
  localAddress?: string;
  /** As for listening. */
  lendsInput?: boolean;
}

export interface Network {
  /** Rejects with a `code`, as Node.js does: EADDRINUSE, EACCES, ENOTFOUND. */
  listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener>;
  /** Returns at once; onConnect or onClose tells what came of it, never within this call. */
  connect(options: ConnectOptions): Connection;
}

/** Asks a connection to speak TLS; one that cannot is closed. */
export function startTls(connection: Connection, start: StartTls): void {
  if (connection.startTls === undefined) connection.destroy(new Error("this network does not speak TLS"));
  else connection.startTls(start);
}

/**
 * 0.0.0.0 and ::, however written: every address of a machine, IPv4 and IPv6 alike, as Java takes them. Good to listen on,
 * and nowhere to connect to.
 */
export function isEveryAddress(host: string): boolean {
  return /^(0+(\.0+){0,3}|[0:]*::?[0:]*)$/.test(host);
}

/** For networks in memory: takes back what was lent, so that whoever goes on reading it notices. */
export function takeBack(lent: Uint8Array): void {
  lent.fill(0xa5);
}
