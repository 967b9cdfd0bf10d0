/**
 * TCP by node:net. Nagle's algorithm is off: the house writes once per turn of the event loop, so waiting for more only
 * adds delay.
 */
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
/** One for the process, as the operating system's few answers at a time are. */
const names = new NameLookup();
/** As `net.connect` asks for it: all addresses, of which it tries one after the other, or the first. */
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

/** Node.js before 22.12 passes over the option in silence, and the second listener would only hear that the port is in use. */
function requireReusePort(): void {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (process.platform === "linux" && (major > 22 || (major === 22 && minor >= 12))) return;
  const problem = `reusePort needs Linux and Node.js 22.12 or later; this is ${process.version} on ${process.platform}. Leave it out.`;
  throw Object.assign(new Error(problem), { code: "ENOTSUP", syscall: "listen" });
}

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

/** Closes a connection for which there is no room. */
export function refused(socket: net.Socket): Error {
  const from = plainAddress(socket.remoteAddress);
  socket.destroy();
  return new Error(
    `closed one from ${from}, because this process has few file descriptors left: raise its limit (ulimit -n, LimitNOFILE)`,
  );
}

/** Undefined stands for both families, where there are both; "0.0.0.0" would be IPv4 alone to Node.js. */
export async function listeningAddress(host: string | undefined): Promise<string | undefined> {
  if (host === undefined || isEveryAddress(host)) return undefined;
  if (net.isIP(host) !== 0) return host;
  // A name may have addresses of both families. Java takes the IPv4 one, and so do those who only have that in their files.
  const addresses = await names.ownAddresses(host);
  return (addresses.find(({ family }) => family === 4) ?? addresses[0])?.address;
}

/**
 * Reads of all connections of all listeners that lend their input go here: the operating system fills it, the owner of
 * the connection looks at it, and the next read fills it again. Large, because large values come in fewer pieces then.
 */
const INPUT_BYTES = 256 << 10;
let input: Uint8Array | null = null;

/** Who has sent a record of TLS as large as this gets memory for the next ones. Most clients never do. */
const LARGE_RECORD_BYTES = 4096;

/** On Windows reads of several connections are under way at once, and each needs memory of its own. */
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
    // Node's callback waits for the last connection as well, but only the port is closed here.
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

  /** What the socket under TLS still says is for TLS alone, but for its errors. */
  #hear(socket: net.Socket): void {
    const isTop = () => socket === this.#socket;
    socket.on("data", (chunk: Buffer) => this.#streamed(chunk));
    socket.on("drain", () => isTop() && this.onDrain());
    socket.on("end", () => isTop() && this.onEnd());
    socket.on("error", (error) => {
      this.#error ??= error;
      // A socket of TLS outlives a damaged record.
      socket.destroy();
    });
    socket.on("close", () => isTop() && this.onClose(this.#error));
  }

  #streamed({ buffer, byteOffset, length }: Buffer): void {
    if (this.#isSecure && this.lendsInput && !this.#lendsRecords && length >= LARGE_RECORD_BYTES) {
      this.#lendsRecords = true;
      lendRecords(this.#socket, (bytes) => this.onData(bytes));
    }
    // No Buffer: its `slice` does not copy, and code that meets both kinds of array is slower.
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

  /** Kept, because the socket forgets them when it closes. */
  #learnAddresses(): void {
    const socket = this.#socket;
    this.remoteAddress = plainAddress(socket.remoteAddress);
    this.remotePort = socket.remotePort ?? 0;
    this.localAddress = plainAddress(socket.localAddress);
    this.localPort = socket.localPort ?? 0;
  }

  /** TLS says late that something has left, and nobody waits for that: only what a drain will follow counts. */
  get bufferedBytes(): number {
    const socket = this.#socket;
    return this.#isSecure && !socket.writableNeedDrain ? 0 : socket.writableLength;
  }

  /** TLS encrypts at once if nothing waits. Otherwise it reads the bytes later, when their memory may be in use again. */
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
    // Of a socket that is gone, Node would make an error that nobody wants, and its stack.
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
