import { formatHostAndPort, type HostAndPort, type MemberAddress } from "@vivarium/core/protocol";
import {
  type Clock,
  type Connection,
  type Handshake,
  type Network,
  plainHandshake,
  type Timer,
} from "@vivarium/core/runtime";

export interface DialTarget extends HostAndPort {
  /** Connects to this IP address without resolving `host`. TLS and SASL still authenticate the server as `host`. */
  readonly ip?: string;
}

export interface DialOptions {
  network: Network;
  /**
   * The server's addresses; at least one. Host names are resolved on every dial, because a server's IP address can
   * change. A name that no longer resolves is dialled at its last addresses.
   */
  addresses: readonly DialTarget[];
  timeoutMs: number;
  /**
   * Opens another connection at this interval to an address that has not answered, and keeps the earlier ones. TCP
   * retransmits a lost SYN with exponential backoff, so a single attempt can miss a healed partition by many seconds.
   * Each attempt resolves the name again, so a stale DNS answer delays the dial no longer than it stays cached.
   */
  redial?: { readonly clock: Clock; readonly intervalMs: number };
  /** Runs before the protocol starts, for example TLS. Default: none. */
  handshake?: Handshake;
  /** Passed to `Network.connect`. */
  zeroCopyReads?: boolean;
  /**
   * Called with the first connection that completes its handshake. It must set the connection's callbacks before it
   * returns.
   */
  onConnect: (connection: Connection, target: DialTarget) => void;
  /** Called before anything is sent on a new connection. Returns the reason to close it, or null. */
  rejectConnection?: (connection: Connection, target: DialTarget) => string | null;
  /** Called when all addresses have failed. */
  onFail: (problem: string) => void;
}

/** The pause before an address that has failed is tried again. It doubles after each failure. */
const FIRST_RETRY_MS = 5;

/**
 * Connects to all addresses of a server in parallel. Keeps the first connection that completes its handshake and closes
 * the others. The callbacks are never called synchronously.
 */
export class Dial {
  readonly #options: DialOptions;
  readonly #pending = new Map<Connection, DialTarget>();
  /** The timer of the next attempt for each address. */
  readonly #timers = new Map<DialTarget, Timer>();
  readonly #failures = new Map<DialTarget, { readonly count: number; readonly problem: string }>();
  /** No attempt begins after this time, so that the dial ends. */
  readonly #deadlineMs: number;

  constructor(options: DialOptions) {
    this.#options = options;
    this.#deadlineMs = (options.redial?.clock.monotonicMs() ?? 0) + options.timeoutMs;
    for (const target of options.addresses) this.#connect(target);
  }

  /** Aborts the attempt. Neither callback is called afterwards. */
  cancel(): void {
    for (const target of this.#options.addresses) this.#abandon(target);
  }

  #connect(target: DialTarget): void {
    const { network, timeoutMs, redial, zeroCopyReads = false } = this.#options;
    const host = target.ip ?? target.host;
    const connection = network.connect({ host, port: target.port, timeoutMs, zeroCopyReads, keepsLastAddress: true });
    if (target.ip !== undefined) connection.bypassesDns = true;
    this.#pending.set(connection, target);
    connection.onConnect = () => this.#onConnect(connection, target);
    connection.onClose = (error) => this.#onFailure(target, error?.message ?? "closed during the handshake");
    if (redial !== undefined) this.#connectAfter(redial.intervalMs, target);
  }

  #connectAfter(delayMs: number, target: DialTarget): void {
    const clock = this.#options.redial?.clock;
    if (clock === undefined || clock.monotonicMs() + delayMs >= this.#deadlineMs) return;
    this.#timers.set(
      target,
      clock.setTimer(delayMs, () => this.#connect(target)),
    );
  }

  #onConnect(connection: Connection, target: DialTarget): void {
    const { handshake = plainHandshake, rejectConnection, onConnect } = this.#options;
    const problem = rejectConnection?.(connection, target) ?? null;
    if (problem !== null) return this.#onFailure(target, problem);
    this.#abandon(target, connection);
    handshake.dial(connection, target.host, () => {
      this.#pending.delete(connection);
      this.cancel();
      connection.onClose = () => {};
      onConnect(connection, target);
    });
  }

  #onFailure(target: DialTarget, problem: string): void {
    this.#abandon(target);
    const count = this.#failures.get(target)?.count ?? 0;
    this.#failures.set(target, { count: count + 1, problem: `${formatHostAndPort(target)}: ${problem}` });
    if (this.#pending.size === 0) {
      this.cancel();
      return this.#options.onFail([...this.#failures.values()].map((failure) => failure.problem).join("; "));
    }
    // The remaining addresses may never respond, and this one may only have been tried too early.
    this.#connectAfter(Math.min(FIRST_RETRY_MS * 2 ** count, this.#options.redial?.intervalMs ?? 0), target);
  }

  /** Stops the attempts to one address, except for `keptConnection`. */
  #abandon(target: DialTarget, keptConnection?: Connection): void {
    this.#timers.get(target)?.cancel();
    for (const [connection, itsTarget] of this.#pending) {
      if (itsTarget !== target || connection === keptConnection) continue;
      this.#pending.delete(connection);
      connection.onConnect = connection.onClose = () => {};
      connection.destroy();
    }
  }
}

/** Whether `host` is a DNS name rather than an IP address. */
export function isHostName(host: string): boolean {
  return !/^[\d.]+$|:/.test(host);
}

/** Adds `ip` as the preferred way to reach a server, if the server has one address and that is a DNS name. */
export function withIp(addresses: readonly HostAndPort[], ip: string | undefined): readonly DialTarget[] {
  const [address, ...others] = addresses;
  if (ip === undefined || address === undefined || others.length > 0 || !isHostName(address.host)) return addresses;
  return [{ ...address, ip }, address];
}

/** Formats the remote address for log messages. */
export function remoteEnd({ remoteAddress, remotePort }: Connection): string {
  return formatHostAndPort({ host: remoteAddress, port: remotePort });
}

export function quorumAddresses(addresses: readonly MemberAddress[]): HostAndPort[] {
  return addresses.map(({ host, quorumPort }) => ({ host, port: quorumPort }));
}

export function electionAddresses(addresses: readonly MemberAddress[]): HostAndPort[] {
  return addresses.map(({ host, electionPort }) => ({ host, port: electionPort }));
}
