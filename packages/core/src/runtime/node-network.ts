import net from "node:net";
import { availableParallelism } from "node:os";
import { acceptPriority } from "./accept-priority.ts";
import { BusyPoll } from "./busy-poll.ts";
import { descriptorOf, lastDescriptorFor } from "./file-descriptors.ts";
import { lendRecords } from "./lent-records.ts";
import { NameLookup } from "./name-lookup.ts";
import {
  type Connection,
  type ConnectOptions,
  isEveryAddress,
  type Listener,
  type ListenOptions,
  type Network,
  type StartTls,
} from "./network.ts";

const IPV4_IN_IPV6 = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i;
const nothing = (): void => {};
/** Shared by the entire process, like the operating system's limited capacity for lookups. */
const names = new NameLookup();
/** The `lookup` option of `net.connect`, which requests either all addresses, to try in turn, or only the first. */
const lookup: net.LookupFunction = (host, { all = false }, callback) => {
  names.addresses(host).then(
    (addresses) => {
      const [first] = addresses;
      if (all) callback(null, addresses);
      else callback(null, first?.address ?? "", first?.family);
    },
    (error: NodeJS.ErrnoException) => callback(error, ""),
  );
};

/**
 * Node.js before 22.12 silently ignores `reusePort`, and the second listener would fail with a confusing EADDRINUSE.
 */
function requireReusePort(): void {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (process.platform === "linux" && (major > 22 || (major === 22 && minor >= 12))) return;
  const problem = `reusePort needs Linux and Node.js 22.12 or later; this is ${process.version} on ${process.platform}. Remove the setting.`;
  throw Object.assign(new Error(problem), { code: "ENOTSUP", syscall: "listen" });
}

/**
 * A Network backed by node:net. Nagle's algorithm is disabled, because callers already batch their writes per
 * event-loop turn.
 */
export class NodeNetwork implements Network {
  async listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    const { port, backlog, keepAlive = false, lendsInput = false, busyPollMs = 0, onError = nothing } = options;
    if (options.reusePort) requireReusePort();
    const lends = lendsInput && canLend;
    const poll = newBusyPoll(busyPollMs);
    const host = await listeningAddress(options.host);
    const lastDescriptor = lastDescriptorFor(options.spareDescriptors ?? 0);
    const server = net.createServer(
      { allowHalfOpen: true, noDelay: true, keepAlive, pauseOnConnect: lends },
      (socket) => {
        acceptPriority.accepted();
        if (descriptorOf(socket) > lastDescriptor) return onError(refused(socket));
        onConnection(lends ? lendingConnection(socket, poll) : new NodeConnection(socket));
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
    const { host, port, localAddress, timeoutMs, lendsInput = false } = options;
    const to = { host, port, localAddress, lookup, noDelay: true, allowHalfOpen: true };
    if (!lendsInput || !canLend) return new NodeConnection(net.connect(to), timeoutMs);
    const { onread, lendTo } = lentInput(null);
    return lendTo(new NodeConnection(net.connect({ ...to, onread }), timeoutMs));
  }
}

/** Closes a connection because file descriptors are running out, and returns the error to report. */
export function refused(socket: net.Socket): Error {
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
  if (host === undefined || isEveryAddress(host)) return undefined;
  if (net.isIP(host) !== 0) return host;
  // A name may have both IPv4 and IPv6 addresses. Prefer IPv4, as Java does, because some peers know only that address.
  const addresses = await names.ownAddresses(host);
  return (addresses.find(({ family }) => family === 4) ?? addresses[0])?.address;
}

/**
 * The size of the read buffer shared by all connections with zero-copy reads. Each read overwrites the previous one. It
 * is large so that large values arrive in fewer chunks.
 */
const INPUT_BYTES = 256 << 10;
let input: Uint8Array | null = null;

/** Who has sent a record of TLS as large as this gets memory for the next ones. Most clients never do. */
const LARGE_RECORD_BYTES = 4096;

/** On Windows, reads of several connections are in flight at once, so they cannot share a buffer. */
const canLend = process.platform !== "win32";

function newBusyPoll(forMs: number): BusyPoll | null {
  if (forMs === 0 || availableParallelism() === 1) return null;
  return new BusyPoll({ forMs, now: () => performance.now(), defer: setImmediate });
}

/** For a socket that lends its input to the connection that `lendTo` names. */
function lentInput(poll: BusyPoll | null) {
  let connection: NodeConnection | null = null;
  input ??= new Uint8Array(INPUT_BYTES);
  const callback = (size: number, bytes: Uint8Array): boolean => {
    poll?.input();
    connection?.onData(bytes.subarray(0, size));
    return true;
  };
  const lendTo = (owner: NodeConnection): NodeConnection => {
    connection = owner;
    owner.lendsInput = true;
    return owner;
  };
  return { onread: { buffer: input, callback }, lendTo };
}

/**
 * Node.js takes `onread` for sockets that connect, not for those that a server accepts. So the accepted socket, of which
 * nothing has been read, gives its handle to one that has it. Without a handle to take, it is read as usual.
 */
function lendingConnection(accepted: net.Socket, poll: BusyPoll | null): NodeConnection {
  const { _handle: handle } = accepted as net.Socket & { _handle?: object | null };
  if (!handle) {
    accepted.resume();
    return new NodeConnection(accepted);
  }
  const { onread, lendTo } = lentInput(poll);
  const options = { handle, allowHalfOpen: true, onread };
  return lendTo(new NodeConnection(new net.Socket(options as net.SocketConstructorOpts)));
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

class NodeConnection implements Connection {
  remoteAddress = "";
  remotePort = 0;
  localAddress = "";
  localPort = 0;
  onConnect: () => void = nothing;
  onData: (chunk: Uint8Array) => void = nothing;
  onDrain: () => void = nothing;
  onEnd: () => void = () => this.end();
  onClose: (error: Error | null) => void = nothing;
  /** Whether its owner keeps nothing of what `onData` brings. */
  lendsInput = false;
  #socket: net.Socket;
  #isSecure = false;
  #lendsRecords = false;
  #error: Error | null = null;

  constructor(socket: net.Socket, connectTimeoutMs?: number) {
    this.#socket = socket;
    if (socket.connecting) this.#awaitConnect(connectTimeoutMs);
    else this.#learnAddresses();
    this.#hear(socket);
  }

  /** Forwards a socket's events. Once TLS wraps the socket, only its errors are still relevant. */
  #hear(socket: net.Socket): void {
    const isTop = () => socket === this.#socket;
    socket.on("data", (chunk: Buffer) => this.#streamed(chunk));
    socket.on("drain", () => isTop() && this.onDrain());
    socket.on("end", () => isTop() && this.onEnd());
    socket.on("error", (error) => {
      this.#error ??= error;
      // A TLS socket does not close by itself after a corrupt record.
      socket.destroy();
    });
    socket.on("close", () => isTop() && this.onClose(this.#error));
  }

  #streamed({ buffer, byteOffset, length }: Buffer): void {
    if (this.#isSecure && this.lendsInput && !this.#lendsRecords && length >= LARGE_RECORD_BYTES) {
      this.#lendsRecords = true;
      lendRecords(this.#socket, (bytes) => this.onData(bytes));
    }
    // Pass a plain Uint8Array. Buffer's `slice` does not copy, and code that sees both types runs slower.
    this.onData(new Uint8Array(buffer, byteOffset, length));
  }

  startTls({ wrap, received }: StartTls): void {
    const plain = this.#socket;
    if (plain.destroyed) return;
    plain.pause();
    plain.removeAllListeners("data");
    if (received !== undefined) plain.unshift(received);
    this.#isSecure = true;
    this.#socket = wrap(plain, () => this.onConnect());
    this.#hear(this.#socket);
  }

  #awaitConnect(timeoutMs: number | undefined): void {
    const socket = this.#socket;
    const timeout =
      timeoutMs === undefined
        ? undefined
        : setTimeout(() => {
            const error = new Error(`not connected after ${timeoutMs} ms`);
            socket.destroy(Object.assign(error, { code: "ETIMEDOUT" }));
          }, timeoutMs);
    socket.once("connect", () => {
      clearTimeout(timeout);
      this.#learnAddresses();
      this.onConnect();
    });
    socket.once("close", () => clearTimeout(timeout));
  }

  /** Saves the addresses, which the socket no longer reports after it closes. */
  #learnAddresses(): void {
    const socket = this.#socket;
    this.remoteAddress = plainAddress(socket.remoteAddress);
    this.remotePort = socket.remotePort ?? 0;
    this.localAddress = plainAddress(socket.localAddress);
    this.localPort = socket.localPort ?? 0;
  }

  /** TLS reports completed writes late and without an event. Count buffered bytes only if a drain event will follow. */
  get bufferedBytes(): number {
    const socket = this.#socket;
    return this.#isSecure && !socket.writableNeedDrain ? 0 : socket.writableLength;
  }

  /**
   * TLS encrypts immediately if its queue is empty. Otherwise it reads the bytes later, when the caller may have reused
   * them, so they are copied.
   */
  write(bytes: Uint8Array): boolean {
    const socket = this.#socket;
    const isReadLater = this.#isSecure && (socket.writableLength > 0 || socket.connecting);
    return socket.writable && socket.write(isReadLater ? Uint8Array.prototype.slice.call(bytes) : bytes);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    // Calling `end` on a closed socket would create an unused error with a costly stack trace.
    if (this.#socket.writable) this.#socket.end();
  }

  destroy(reason?: Error): void {
    this.#socket.destroy(reason);
  }
}

function plainAddress(address: string | undefined): string {
  if (address === undefined) return "";
  return IPV4_IN_IPV6.exec(address)?.[1] ?? address;
}
