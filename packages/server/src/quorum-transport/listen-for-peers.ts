/**
 * Listens for other servers, on all addresses that the configuration gives this one. It may have several because networks
 * fail: one of them is enough to begin with, and the others are tried again for as long as that is listened on.
 */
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
import { listenPersistently, UNKNOWN_NAME } from "./listen-persistently.ts";

/**
 * Descriptors that other servers' connections leave to this one's files. Clients leave more (`spareFileDescriptors`), so
 * that the ensemble goes on when they have taken all they can.
 */
const SPARE_DESCRIPTORS = 32;

/** Tries to listen. */
const WITHOUT_END = 0;

export interface ListenForPeersOptions {
  network: Network;
  clock: Clock;
  log: LogThrottle;
  /** This server's own, as configured. */
  addresses: readonly HostAndPort[];
  /** `quorumListenOnAllIPs`: the ports of `addresses`, on every address of this machine. */
  onAllAddresses?: boolean;
  keepAlive?: boolean;
  /** See the same of the network. */
  lendsInput?: boolean;
  /** What comes before the protocol. Default: nothing. */
  handshake?: Handshake;
  onConnection: (connection: Connection) => void;
  onError?: (error: Error) => void;
}

/** An address of this server's own server.N line cannot be listened on. */
export class PeerListenError extends Error {
  override readonly name = "PeerListenError";

  constructor(where: string, cause: Error) {
    const code = "code" in cause ? String(cause.code) : "";
    super(`cannot listen for other servers on ${where}: ${cause.message}. ${advice[code] ?? CORRECT_THE_LINE}`, {
      cause,
    });
  }
}

const CORRECT_THE_LINE = "Correct this server's own server.N line.";
const NAME_IS_UNKNOWN =
  "This machine does not know its own host name of the server.N line: enter it in the DNS or in /etc/hosts, or write 0.0.0.0 in its place, on this server only, to listen on every address.";
const advice: Readonly<Record<string, string>> = {
  ...Object.fromEntries([...UNKNOWN_NAME].map((code) => [code, NAME_IS_UNKNOWN])),
  EADDRINUSE: "Stop what listens there, or give this server another port in its server.N line, on all servers.",
  EADDRNOTAVAIL:
    "This machine has no such address: correct its server.N line, or write 0.0.0.0 there, on this server only, to listen on every address.",
  EACCES: "Ports below 1024 need a privilege: choose another in its server.N line, on all servers.",
};

type Place = HostAndPort | { readonly port: number };

/** @throws PeerListenError that names an address and says what to do, when none of them can be listened on */
export async function listenForPeers(options: ListenForPeersOptions): Promise<PeerListeners> {
  const { addresses, onAllAddresses = false } = options;
  const everywhere = [...new Set(addresses.map(({ port }) => port))].map((port) => ({ port }));
  const listeners: Listener[] = [];
  const missing: { readonly at: Place; readonly error: unknown }[] = [];
  for (const at of onAllAddresses ? everywhere : addresses) {
    try {
      listeners.push(await listenAt(at, options));
    } catch (error) {
      missing.push({ at, error });
    }
  }
  if (listeners.length === 0 && missing[0] !== undefined) throw missing[0].error;
  return new PeerListeners(
    options,
    listeners,
    missing.map(({ at }) => at),
  );
}

async function listenAt(at: Place, options: ListenForPeersOptions): Promise<Listener> {
  const { network, keepAlive = false, lendsInput = false, handshake = plainHandshake, onConnection, onError } = options;
  const accept = (connection: Connection) => handshake.accept(connection, () => onConnection(connection));
  const extra = onError === undefined ? {} : { onError };
  const limits = { keepAlive, lendsInput, spareDescriptors: SPARE_DESCRIPTORS };
  try {
    return await network.listen({ ...at, ...limits, ...extra }, accept);
  } catch (error) {
    throw new PeerListenError("host" in at ? formatHostAndPort(at) : `port ${at.port}`, error as Error);
  }
}

export class PeerListeners {
  readonly #options: ListenForPeersOptions;
  readonly #listeners: Listener[];
  #isClosed = false;

  constructor(options: ListenForPeersOptions, listeners: Listener[], missing: readonly Place[]) {
    this.#options = options;
    this.#listeners = listeners;
    for (const at of missing) void this.#await(at);
  }

  /** Those listened on now. */
  get ports(): number[] {
    return this.#listeners.map(({ port }) => port);
  }

  async #await(at: Place): Promise<void> {
    const { clock, log } = this.#options;
    const listener = await listenPersistently(() => listenAt(at, this.#options), {
      clock,
      attempts: WITHOUT_END,
      onFailure: ({ message }) =>
        log.warn("the other servers reach this one at its other addresses only, until this is mended", {
          problem: message,
        }),
      isOver: () => this.#isClosed,
    });
    if (listener === null) return;
    this.#listeners.push(listener);
    if (this.#isClosed) await listener.close();
  }

  /** Accepts no more; connections that exist stay. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const listener of this.#listeners) await listener.close();
  }
}
