import { formatHostAndPort, type HostAndPort } from "@vivarium/core/protocol";
import {
  type Clock,
  type Connection,
  type Handshake,
  type Listener,
  type LogThrottle,
  type Network,
  plainHandshake,
} from "@vivarium/core/runtime";
import { DNS_FAILURE_CODES, listenWithRetry, UNLIMITED_ATTEMPTS } from "./listen-with-retry.ts";

/**
 * File descriptors that peer connections must leave free for this server's files. Client connections leave more,
 * so the ensemble keeps working when clients reach their limit.
 */
const SPARE_DESCRIPTORS = 32;

export interface ListenForPeersOptions {
  network: Network;
  clock: Clock;
  log: LogThrottle;
  /** This server's configured addresses. */
  addresses: readonly HostAndPort[];
  /** `quorumListenOnAllIPs`: bind the ports of `addresses` on all interfaces. */
  onAllAddresses?: boolean;
  /** Passed to `Network.listen`. */
  zeroCopyReads?: boolean;
  /** Passed to `Network.listen`. Default: a whole read. */
  pacedChunkBytes?: number;
  /** Runs before the protocol starts, for example TLS. Default: none. */
  handshake?: Handshake;
  onConnection: (connection: Connection) => void;
  onError?: (error: Error) => void;
}

/** An address in this server's server.N line cannot be bound. */
export class PeerListenError extends Error {
  override readonly name = "PeerListenError";

  constructor(addressText: string, cause: Error) {
    const code = "code" in cause ? String(cause.code) : "";
    super(`cannot listen for other servers on ${addressText}: ${cause.message}. ${advice[code] ?? DEFAULT_ADVICE}`, {
      cause,
    });
  }
}

const DEFAULT_ADVICE = "Correct this server's own server.N line.";
const UNRESOLVED_HOST_ADVICE =
  "The host name in this server's server.N line does not resolve: add it in the DNS or in /etc/hosts, or write 0.0.0.0 in its place, on this server only, to listen on every address.";
const advice: Readonly<Record<string, string>> = {
  ...Object.fromEntries([...DNS_FAILURE_CODES].map((code) => [code, UNRESOLVED_HOST_ADVICE])),
  EADDRINUSE: "Stop what listens there, or give this server another port in its server.N line, on all servers.",
  EADDRNOTAVAIL:
    "This machine has no such address: check that myid is the N of this machine's server.N line, and that the line has the right host. Behind NAT, write 0.0.0.0 there, on this server only, to listen on every address.",
  EACCES: "Ports below 1024 need privileges: choose a different port in its server.N line, on all servers.",
};

type BindAddress = HostAndPort | { readonly port: number };

/**
 * Listens for other servers on all configured addresses. Multiple addresses exist for redundancy, so binding one is
 * enough. The others are retried in the background until the listeners are closed.
 * @throws PeerListenError if no address can be bound
 */
export async function listenForPeers(options: ListenForPeersOptions): Promise<PeerListeners> {
  const { addresses, onAllAddresses = false } = options;
  const wildcardAddresses = [...new Set(addresses.map(({ port }) => port))].map((port) => ({ port }));
  const listeners: Listener[] = [];
  const unboundAddresses: { readonly bindAddress: BindAddress; readonly error: unknown }[] = [];
  for (const bindAddress of onAllAddresses ? wildcardAddresses : addresses) {
    try {
      listeners.push(await listenAt(bindAddress, options));
    } catch (error) {
      unboundAddresses.push({ bindAddress, error });
    }
  }
  if (listeners.length === 0 && unboundAddresses[0] !== undefined) throw unboundAddresses[0].error;
  return new PeerListeners(
    options,
    listeners,
    unboundAddresses.map(({ bindAddress }) => bindAddress),
  );
}

async function listenAt(bindAddress: BindAddress, options: ListenForPeersOptions): Promise<Listener> {
  const { network, zeroCopyReads = false, handshake = plainHandshake, onConnection, onError } = options;
  const { pacedChunkBytes = Number.POSITIVE_INFINITY } = options;
  const accept = (connection: Connection) => handshake.accept(connection, () => onConnection(connection));
  const extra = onError === undefined ? {} : { onError };
  const limits = { zeroCopyReads, pacedChunkBytes, spareDescriptors: SPARE_DESCRIPTORS };
  try {
    return await network.listen({ ...bindAddress, ...limits, ...extra }, accept);
  } catch (error) {
    throw new PeerListenError(
      "host" in bindAddress ? formatHostAndPort(bindAddress) : `port ${bindAddress.port}`,
      error as Error,
    );
  }
}

export class PeerListeners {
  readonly #options: ListenForPeersOptions;
  readonly #listeners: Listener[];
  #isClosed = false;

  constructor(options: ListenForPeersOptions, listeners: Listener[], unboundAddresses: readonly BindAddress[]) {
    this.#options = options;
    this.#listeners = listeners;
    for (const bindAddress of unboundAddresses) void this.#retryInBackground(bindAddress);
  }

  /** The bound ports. */
  get ports(): number[] {
    return this.#listeners.map(({ port }) => port);
  }

  async #retryInBackground(bindAddress: BindAddress): Promise<void> {
    const { clock, log } = this.#options;
    const listener = await listenWithRetry(() => listenAt(bindAddress, this.#options), {
      clock,
      attempts: UNLIMITED_ATTEMPTS,
      onFailure: ({ message }) =>
        log.warn("cannot listen on one of this server's addresses; retrying while peers use the other addresses", {
          problem: message,
        }),
      isCancelled: () => this.#isClosed,
    });
    if (listener === null) return;
    this.#listeners.push(listener);
    if (this.#isClosed) await listener.close();
  }

  /** Stops accepting connections. Existing connections stay open. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const listener of this.#listeners) await listener.close();
  }
}
