import { formatHostAndPort, type HostAndPort, type MemberAddress } from "@vivarium/core/protocol";
import {
  type Clock,
  type Connection,
  type Handshake,
  type Network,
  plainHandshake,
  type Timer,
} from "@vivarium/core/runtime";

export interface DialOptions {
  network: Network;
  /**
   * The server's addresses; at least one. Host names are resolved on every dial, because a server's IP address can
   * change.
   */
  addresses: readonly HostAndPort[];
  timeoutMs: number;
  /**
   * Opens another connection at this interval to an address that has not answered, and keeps the earlier ones. TCP
   * retransmits a lost SYN with exponential backoff, so a single attempt can miss a healed partition by many seconds.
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
  onConnect: (connection: Connection) => void;
  /** Called when all addresses have failed. */
  onFail: (problem: string) => void;
}

export interface Dial {
  /** Aborts the attempt. Neither callback is called afterwards. */
  cancel(): void;
}

/**
 * Connects to all addresses of a server in parallel. Keeps the first connection that completes its handshake and closes
 * the others. The callbacks are never called synchronously.
 */
export function dial(options: DialOptions): Dial {
  const { network, addresses, timeoutMs, redial, zeroCopyReads = false, handshake = plainHandshake } = options;
  const pendingConnections = new Map<Connection, HostAndPort>();
  const problems: string[] = [];
  /** Addresses that have neither accepted a connection nor failed. */
  const unansweredAddresses = new Set(addresses);
  let timer: Timer | undefined;
  const drop = (connection: Connection): void => {
    pendingConnections.delete(connection);
    connection.onConnect = connection.onClose = () => {};
    connection.destroy();
  };
  const closeAll = (): void => {
    timer?.cancel();
    for (const connection of [...pendingConnections.keys()]) drop(connection);
  };
  const dropOthers = (address: HostAndPort, keptConnection: Connection): void => {
    unansweredAddresses.delete(address);
    for (const [other, otherAddress] of [...pendingConnections])
      if (other !== keptConnection && otherAddress === address) drop(other);
  };
  const connect = (address: HostAndPort): void => {
    const connection = network.connect({ ...address, timeoutMs, zeroCopyReads: zeroCopyReads });
    pendingConnections.set(connection, address);
    connection.onConnect = () => {
      dropOthers(address, connection);
      handshake.dial(connection, address.host, () => {
        pendingConnections.delete(connection);
        closeAll();
        connection.onClose = () => {};
        options.onConnect(connection);
      });
    };
    connection.onClose = (error) => {
      dropOthers(address, connection);
      pendingConnections.delete(connection);
      problems.push(`${formatHostAndPort(address)}: ${error?.message ?? "closed during the handshake"}`);
      if (pendingConnections.size > 0) return;
      timer?.cancel();
      options.onFail(problems.join("; "));
    };
  };
  const connectToUnanswered = (): void => {
    for (const address of unansweredAddresses) connect(address);
    if (unansweredAddresses.size > 0) timer = redial?.clock.setTimer(redial.intervalMs, connectToUnanswered);
  };
  connectToUnanswered();
  return { cancel: closeAll };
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
